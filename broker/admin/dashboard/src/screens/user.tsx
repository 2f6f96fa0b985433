// One built-in user: its rights, and changing, rotating, disabling and deleting it.
import { useRef, useState } from "preact/hooks";
import { ask, doneText } from "../lib/api";
import type { GeneratedPassword, User } from "../lib/api_types";
import { useAllowed, useIsCustomer } from "../lib/caller";
import { plural } from "../lib/format";
import { usePoll, useSettled } from "../lib/poll";
import { hashOf } from "../lib/route";
import { rulesOfText, rulesText, ruleText } from "../lib/rules";
import { useTenant } from "../lib/tenant_scope";
import { ConfirmButton } from "../ui/confirm";
import { FormButton, FormDialog } from "../ui/form_dialog";
import { OwnUser } from "../ui/own_names";
import { Check, Facts, Field, Loading, Pill, Problem, TextArea, Title } from "../ui/parts";
import { Below } from "../ui/table";
import { complain, tell } from "../ui/toast";
import { PasswordInUse } from "./rotation";
import { chosenTenant, TenantFields } from "./user_tenant";

interface Changing {
  done: () => void;
  generated: (secret: GeneratedPassword) => void;
}

export function rightsOf(user: User): string {
  if (user.superuser) return "superuser";
  const own = user.rules.length > 0 ? [plural(user.rules.length, "own rule")] : [];
  return [...own, ...user.roles].join(", ") || "by authorization.file";
}

async function copyText(element: HTMLElement): Promise<void> {
  getSelection()?.selectAllChildren(element);
  try {
    await navigator.clipboard.writeText(element.textContent ?? "");
  } catch {
    // A page that comes over plain HTTP from another machine has no navigator.clipboard.
    if (!document.execCommand("copy")) return complain("The browser does not allow copying. Copy the selected text yourself.");
  }
  tell("Copied.");
}

// The node keeps only a hash, and the page keeps the password only while this is shown.
export function NewPassword({ secret, hide }: { secret: GeneratedPassword | null; hide: () => void }) {
  const password = useRef<HTMLElement>(null);
  if (!secret) return null;
  return (
    <div class="notice notice-warn row row-apart" role="status">
      <span>
        The password of {secret.name} is <code ref={password} class="secret">{secret.password}</code>. It cannot be shown again.
      </span>
      <span class="row">
        <button type="button" class="button button-small" onClick={() => password.current && copyText(password.current)}>Copy</button>
        <button type="button" class="button button-small" onClick={hide}>Hide</button>
      </span>
    </div>
  );
}

function PasswordField({ value, onInput }: { value: string; onInput: (value: string) => void }) {
  return (
    <Field
      id="password" label="Password (empty: generate one)" type="password" autocomplete="new-password" value={value} onInput={onInput}
    />
  );
}

const OFFERED_ROLES = 12;

// Offers the roles that begin with what follows the last comma.
export function RolePicker({ typed, onInput }: { typed: string; onInput: (value: string) => void }) {
  const chosen = typed.split(",").map((each) => each.trim());
  const prefix = useSettled(chosen.pop() ?? "");
  const mayList = useAllowed("GET roles");
  const { data } = usePoll(`roles ${prefix}`, async (signal) =>
    (mayList ? ask("GET roles", { parameters: { prefix, limit: OFFERED_ROLES }, signal }) : null),
  0);
  return (
    <div class="row" role="group" aria-label="Pick a role">
      {data?.roles.filter(({ name }) => !chosen.includes(name)).map(({ name }) => (
        <button key={name} type="button" class="button button-small" onClick={() => onInput(`${[...chosen, name].join(", ")}, `)}>
          {name}
        </button>
      ))}
    </div>
  );
}

function WithoutRole() {
  const { data } = usePoll("open", (signal) => ask("GET users", { parameters: { limit: 1 }, signal }), 0);
  if (!data?.open_without_role) return <p class="quiet small">Without a role or a rule, only a rule file gives it rights.</p>;
  return <p class="notice notice-warn">Without a role or a rule, this configuration lets the user use any topic.</p>;
}

// Only the node reads YAML, so a rule whose line was edited counts as replaced.
function Removals({ user, roles, rules, superuser }: { user: User; roles: string[]; rules: string; superuser: boolean }) {
  const lines = new Set(rules.split("\n").map((line) => line.trim()));
  const removed = [
    ...(user.superuser && !superuser ? ["the rights of a superuser"] : []),
    ...user.roles.filter((role) => !roles.includes(role)).map((role) => `the role ${role}`),
    ...user.rules.map(ruleText).filter((rule) => !lines.has(`- ${rule}`)).map((rule) => `the rule ${rule}`),
  ];
  if (removed.length === 0) return null;
  return <div class="notice notice-warn" role="status">{["Saving removes or replaces:", ...removed].join("\n• ")}</div>;
}

// user: to be changed; none: a new one.
export function UserForm({ user, close, done, generated }: { user?: User; close: () => void } & Changing) {
  const [name, setName] = useState(user?.name ?? "");
  const [password, setPassword] = useState("");
  const [choice, setChoice] = useState({ tenant: useTenant().name, outside: false });
  const [roles, setRoles] = useState(user?.roles.join(", ") ?? "");
  const [clientId, setClientId] = useState(user?.client_id ?? "");
  const [certificate, setCertificate] = useState(user?.certificate ?? "");
  const customer = useIsCustomer();
  const [rules, setRules] = useState(rulesText(user?.rules ?? []));
  const [superuser, setSuperuser] = useState(user?.superuser ?? false);
  const [note, setNote] = useState(user?.note ?? "");
  // The name of a role may have a comma: what was not edited is not split again.
  const names = roles === user?.roles.join(", ") ? user.roles : roles.split(",").map((each) => each.trim()).filter(Boolean);
  const submit = async () => {
    const tie = certificate === (user?.certificate ?? "") ? undefined : certificate || null;
    const fields = { roles: names, client_id: clientId || null, rules: rulesOfText(rules), superuser, note, certificate: tie };
    const answer = user
      ? await ask("PATCH users/{name}", { parameters: { name }, body: fields, revision: user.revision })
      : await ask("POST users", { body: { name, ...(await chosenTenant(choice)), ...fields, password: password || undefined } });
    const wholeName = answer.name;
    if (answer.password) generated({ name: wholeName, password: answer.password });
    done();
    for (const warning of answer.warnings ?? []) complain(`Warning: ${warning}.`);
    return doneText(`${wholeName} is ${user ? "changed" : "added"}.`, answer);
  };
  return (
    <FormDialog title={user ? `Edit ${name}` : "Add a user"} action={user ? "Save" : "Add"} submit={submit} close={close}>
      {!user && (
        <div class="row">
          <Field id="name" label="User name" value={name} onInput={setName} mono required />
          <PasswordField value={password} onInput={setPassword} />
        </div>
      )}
      {!user && <TenantFields label="Tenant" outsideLabel="No tenant" choice={choice} change={setChoice} />}
      <div class="row">
        <Field id="roles" label="Roles, in order, with commas" value={roles} onInput={setRoles} />
        <Field id="client-id" label="Only this client id (optional)" value={clientId} onInput={setClientId} mono />
      </div>
      <RolePicker typed={roles} onInput={setRoles} />
      <TextArea id="rules" label="Own rules, asked first (optional)" value={rules} onInput={setRules} />
      {!customer && (
        <Field id="certificate" label="Only the certificate with this name (optional)" value={certificate} onInput={setCertificate} mono />
      )}
      <Field id="note" label="Note" value={note} onInput={setNote} />
      <Check label="Superuser: no rule is asked" checked={superuser} onInput={setSuperuser} />
      {user && <Removals user={user} roles={names} rules={rules} superuser={superuser} />}
      {!superuser && roles.trim() === "" && rules.trim() === "" && <WithoutRole />}
    </FormDialog>
  );
}

function RotateForm({ name, close, done, generated }: { name: string; close: () => void } & Changing) {
  const [password, setPassword] = useState("");
  const [keepOld, setKeepOld] = useState(true);
  const submit = async () => {
    const body = { keep_old: keepOld, ...(password ? { password } : {}) };
    const answer = await ask("POST users/{name}/rotate", { parameters: { name }, body });
    if (answer.password) generated({ name, password: answer.password });
    done();
    return doneText(`${name} has a new password.`, answer);
  };
  return (
    <FormDialog title={`New password for ${name}`} action="Rotate" submit={submit} close={close}>
      <PasswordField value={password} onInput={setPassword} />
      <Check label="Keep the old password until the rotation is finished" checked={keepOld} onInput={setKeepOld} />
      {!keepOld && <p class="quiet">Clients that have logged in with the old password are disconnected.</p>}
    </FormDialog>
  );
}

function Actions({ user, ...changing }: { user: User } & Changing) {
  const { name, disabled } = user;
  const parameters = { name };
  const finish = async () =>
    doneText(`The old password of ${name} is revoked.`, await ask("POST users/{name}/rotate", { parameters, body: { finish: true } }));
  const toggle = async () => doneText(
    `${name} is ${disabled ? "enabled" : "disabled"}.`, await ask("PATCH users/{name}", { parameters, body: { disabled: !disabled } }));
  const remove = async () => doneText(`${name} is deleted.`, await ask("DELETE users/{name}", { parameters }));
  return (
    <div class="row">
      <FormButton needs="PATCH users/{name}" label="Edit" form={(close) => <UserForm user={user} close={close} {...changing} />} />
      <FormButton
        needs="POST users/{name}/rotate" label="Rotate password" form={(close) => <RotateForm name={name} close={close} {...changing} />}
      />
      {user.passwords.length > 1 && (
        <ConfirmButton
          needs="POST users/{name}/rotate" label="Finish rotation" question={`Revoke the old password of ${name}?`}
          text="Clients that have logged in with it are disconnected." done={changing.done} act={finish}
        />
      )}
      <ConfirmButton
        needs="PATCH users/{name}" label={disabled ? "Enable" : "Disable"} question={`${disabled ? "Enable" : "Disable"} ${name}?`}
        text={disabled ? "Its clients can log in again." : "Its clients are disconnected on all nodes, and cannot log in."}
        danger={!disabled} done={changing.done} act={toggle}
      />
      <ConfirmButton
        needs="DELETE users/{name}" label="Delete" question={`Delete ${name}?`}
        text="Its clients are disconnected on all nodes. This cannot be undone." act={remove}
        done={() => {
          location.hash = hashOf("users");
        }}
      />
    </div>
  );
}

function Related({ user: { name, tenant } }: { user: User }) {
  const mayExplain = useAllowed("GET explain");
  if (!useAllowed("GET clients")) return null;
  return (
    <p class="row links">
      <a href={hashOf("clients", null, { username: name })}>Its clients</a>
      <a href={hashOf("events", null, { username: name })}>Its logins</a>
      {mayExplain && <a href={hashOf("explain", null, { tenant: tenant ?? "", username: name })}>May it publish or subscribe?</a>}
    </p>
  );
}

export function UserScreen({ name }: { name: string }) {
  const { data: user, error, refresh } = usePoll(`user ${name}`, (signal) =>
    ask("GET users/{name}", { parameters: { name }, signal }), 2_000);
  const [secret, setSecret] = useState<GeneratedPassword | null>(null);
  const customer = useIsCustomer();
  const roleLinks = user?.roles.map((role, index) => <>{index > 0 && ", "}{customer ? role : <a href={hashOf("roles")}>{role}</a>}</>);
  const rotation = customer ? "open" : <PasswordInUse name={name} />;
  return (
    <>
      <a class="back" href={hashOf("users")}>All users</a>
      <Title aside={user && <Actions user={user} done={refresh} generated={setSecret} />}>
        <span class="mono break"><OwnUser name={name} /></span>
      </Title>
      <NewPassword secret={secret} hide={() => setSecret(null)} />
      <Problem error={error} />
      {!user && !error && <Loading />}
      {user && (
        <>
          <div class="panel">
            <Facts
              rows={[
                ["State", <Pill key="state">{user.disabled ? "disabled" : "enabled"}</Pill>],
                ["Tenant", user.tenant ? <>{user.tenant}<Below>logs in as {name}</Below></> : "none"],
                ["Roles", user.roles.length > 0 ? roleLinks : "–"],
                ["Superuser", user.superuser ? "yes" : "no"],
                ["Client id", user.client_id ?? "any"],
                ["Certificate", user.certificate ?? "that with its name"],
                ["Password hashes", user.passwords.join(", ") || "none: it logs in by certificate"],
                ["Password rotation", user.passwords.length > 1 ? rotation : "none"],
                ["Note", user.note || "–"],
              ]}
            />
          </div>
          {user.rules.length > 0 && <><h2>Own rules</h2><pre class="panel rules">{rulesText(user.rules)}</pre></>}
          <Related user={user} />
        </>
      )}
    </>
  );
}
