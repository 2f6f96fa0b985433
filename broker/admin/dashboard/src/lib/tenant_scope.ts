// Turns names as a tenant's devices see them ("own") into those of the admin API ("whole"), and back.
//
// Requests, answers and links have whole names. A screen converts only what it shows and what is typed.
// Without a tenant every name stays as it is, and so does an empty name. docs/tenants.md has the rules.
import { createContext } from "preact";
import { useContext } from "preact/hooks";

const GROUP_PREFIX = "tenant.";

const withPrefix = (prefix: string, name: string) => (name === "" || name.startsWith(prefix) ? name : prefix + name);
const withoutPrefix = (prefix: string, name: string) => (name.startsWith(prefix) ? name.slice(prefix.length) : name);

// "$share/g/up/#" -> ["g", "up/#"]
function splitShare(filter: string): [group: string, rest: string] {
  const [, group = "", rest = filter] = /^\$share\/([^/]+)\/(.+)$/s.exec(filter) ?? [];
  return [group, rest];
}

// Empty for a client without a tenant.
export const tenantOfId = (id: string) => /^\$tenant\/([^:]+):/.exec(id)?.[1] ?? "";

export class TenantScope {
  readonly idPrefix: string;
  readonly userPrefix: string;
  private readonly groupPrefix: string;

  constructor(readonly name = "", readonly topicPrefix = "") {
    this.idPrefix = name && `$tenant/${name}:`;
    this.userPrefix = name && `${name}:`;
    this.groupPrefix = name && GROUP_PREFIX;
  }

  // These three also take a whole name. The name of a declared queue is that of its group.
  wholeId(own = ""): string {
    return withPrefix(this.idPrefix, own);
  }

  wholeUser(own = ""): string {
    return withPrefix(this.userPrefix, own);
  }

  wholeGroup(own: string): string {
    return withPrefix(this.groupPrefix, own);
  }

  // Always adds the prefix, because a device's own topic may begin with the same text.
  wholeTopic(own: string): string {
    if (own === "") return own;
    const [group, rest] = splitShare(own);
    return (group && `$share/${this.groupPrefix}${group}/`) + this.topicPrefix + rest;
  }

  // For finding messages: "tenants/acme/#" would also match "tenants/acme", which is outside the tenant.
  wholeFilter(own: string): string {
    return this.wholeTopic(this.name && own === "#" ? "+/#" : own);
  }

  // These four leave a name outside the tenant as it is.
  ownId(whole = ""): string {
    return withoutPrefix(this.idPrefix, whole);
  }

  ownUser(whole = ""): string {
    return withoutPrefix(this.userPrefix, whole);
  }

  ownGroup(whole: string): string {
    return withoutPrefix(this.groupPrefix, whole);
  }

  ownTopic(whole = ""): string {
    if (!this.hasTopic(whole)) return whole;
    const [group, rest] = splitShare(whole);
    return (group && `$share/${this.ownGroup(group)}/`) + rest.slice(this.topicPrefix.length);
  }

  // Gives messages their own topics, and leaves out those that no device of the tenant can receive.
  ownMessages<T extends { topic: string }>(messages: T[]): T[] {
    if (!this.name) return messages;
    return messages.map((each) => ({ ...each, topic: this.ownTopic(each.topic) })).filter(({ topic }) => /^[^$]/.test(topic));
  }

  hasId(whole: string | null): boolean {
    return (whole ?? "").startsWith(this.idPrefix);
  }

  hasUser(whole: string | null): boolean {
    return (whole ?? "").startsWith(this.userPrefix);
  }

  // Also for a filter. A back end's shared group is outside, even on the tenant's topics.
  hasTopic(whole: string | null): boolean {
    const [group, rest] = splitShare(whole ?? "");
    return rest.startsWith(this.topicPrefix) && (group === "" || group.startsWith(this.groupPrefix));
  }

  // Returns why no device of the tenant can use this topic or filter, or null.
  topicError(own: string): Error | null {
    if (!this.name || !splitShare(own)[1].startsWith("$")) return null;
    return new Error("A tenant has no topics that begin with $. Select the whole cluster to use them.");
  }
}

export const WHOLE_CLUSTER = new TenantScope();

export const TenantContext = createContext(WHOLE_CLUSTER);

// A screen is created anew when another tenant is selected, so the keys of its polls need not name the tenant.
export const useTenant = () => useContext(TenantContext);
