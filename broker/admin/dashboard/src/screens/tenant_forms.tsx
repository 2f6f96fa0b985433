// Forms that add, change and delete a tenant.
import { useState } from "preact/hooks";
import { ask, doneText } from "../lib/api";
import type { ChangedTenant, DeletedTenant, Tenant, TenantFields } from "../lib/api_types";
import { bytes, plural } from "../lib/format";
import { hashOf } from "../lib/route";
import { findTenant, parseQuota, QUOTAS, quotaText } from "../lib/tenants";
import { FormDialog } from "../ui/form_dialog";
import { Field } from "../ui/parts";

const DELETE_REQUESTS = 50; // for one click; each removes up to 2,000 users

const withWarnings = (text: string, answer: ChangedTenant | DeletedTenant) =>
  [doneText(text, answer), ...(answer.warnings ?? []).map((warning) => `Warning: ${warning}.`)].join(" ");

// tenant: to be changed; none: a new one. Only edited fields are sent, so another operator's change of the others stays.
export function TenantForm({ tenant, close, done }: { tenant?: Tenant; close: () => void; done: (name: string) => void }) {
  const [name, setName] = useState(tenant?.name ?? "");
  const [edited, setEdited] = useState<Partial<Record<string, string>>>({});
  const bound = (field: string, stored: string) => ({
    id: field, value: edited[field] ?? stored, onInput: (value: string) => setEdited((old) => ({ ...old, [field]: value })),
  });
  const submit = async () => {
    const body: TenantFields = { note: edited.note };
    for (const quota of QUOTAS) {
      const text = edited[quota.field];
      if (text !== undefined) body[quota.field] = parseQuota(quota, text);
    }
    if (!tenant && (await findTenant(name))) throw new Error(`There is a tenant ${name} already.`);
    const answer = await ask("PATCH tenants/{name}", { parameters: { name }, body, revision: tenant ? "*" : 0 });
    done(name);
    return withWarnings(`The tenant ${name} is ${tenant ? "changed" : "added"}.`, answer);
  };
  return (
    <FormDialog title={tenant ? `Edit the tenant ${name}` : "Add a tenant"} action={tenant ? "Save" : "Add"} submit={submit} close={close}>
      {!tenant && <Field id="name" label="Name" placeholder="a-z 0-9 . _ -" value={name} onInput={setName} mono required />}
      <Field label="Note" {...bound("note", tenant?.note ?? "")} />
      <p class="small">
        Quotas apply to each node, and sizes take a unit, as in 8MiB. Users counts for the whole cluster, and limits the tenant's tokens.
      </p>
      <div class="fields">
        {QUOTAS.map((quota) => (
          <Field
            key={quota.field} label={quota.label} placeholder="no quota"
            {...bound(quota.field, quotaText(quota, tenant?.[quota.field] ?? 0))}
          />
        ))}
      </div>
    </FormDialog>
  );
}

// A deletion goes on only while the request is repeated.
async function deleteTenant(name: string): Promise<string> {
  for (let requests = 1; ; requests += 1) {
    const answer = await ask("DELETE tenants/{name}", { parameters: { name } });
    if (answer.deleted) return withWarnings(`The tenant ${name} is deleted.`, answer);
    if (requests === DELETE_REQUESTS) throw new Error(`The deletion still waits for ${answer.waits_for ?? "a node"}. Press Delete again.`);
    await new Promise((resolve) => setTimeout(resolve, 200));
  }
}

export function DeleteTenantForm({ tenant, close }: { tenant: Tenant; close: () => void }) {
  const [typed, setTyped] = useState("");
  const submit = async () => {
    if (typed !== tenant.name) throw new Error(`Type ${tenant.name} to delete this tenant.`);
    const from = location.hash;
    const done = await deleteTenant(tenant.name);
    if (location.hash === from) location.hash = hashOf("tenants", null, { tenant: "" });
    return tenant.configured ? `${done} Now remove it from the configuration.` : done;
  };
  return (
    <FormDialog title={`Delete the tenant ${tenant.name}?`} action="Delete" danger submit={submit} close={close}>
      <p>
        This disconnects {plural(tenant.connections, "client")}. It removes the tenant's users, tokens and dead letters,{" "}
        {plural(tenant.sessions, "session")} and {bytes(tenant.retained_bytes)} of retained messages. This cannot be undone.
      </p>
      <Field id="name" label="Type its name to confirm" value={typed} onInput={setTyped} mono required />
    </FormDialog>
  );
}
