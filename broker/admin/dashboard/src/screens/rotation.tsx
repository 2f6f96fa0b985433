// New passwords for all users of a role: starting the rotation, who still uses the old password, and ending it.
import { useState } from "preact/hooks";
import { ask, doneText } from "../lib/api";
import type { GeneratedPassword, OpenRotation, RoleRotationDone, Rotations } from "../lib/api_types";
import { download, passwordFile } from "../lib/download";
import { count, moment, plural } from "../lib/format";
import { usePoll } from "../lib/poll";
import { hashOf } from "../lib/route";
import { useTenant } from "../lib/tenant_scope";
import { FormButton, FormDialog } from "../ui/form_dialog";
import { UserLink } from "../ui/own_names";
import { Check, Empty, Facts, Loading, Pill, Problem, Silent, Title, type Tone } from "../ui/parts";
import { ClientLink, Table, type Column } from "../ui/table";

const MAX_READ = 50_000; // users
const SHOWN = 200;

const USES: Record<OpenRotation["uses"], [string, Tone]> = {
  old: ["uses the old password", "bad"], unknown: ["no login seen", "warn"], new: ["uses the new password", "good"],
};

const ACTIONS = {
  start: {
    label: "Start rotation",
    text: "Each user with one password gets a second one. Both work until you finish. The browser downloads the new passwords.",
    force: "",
    done: "got a new password",
  },
  finish: {
    label: "Finish rotation",
    text: "Revokes the old password of the users who have logged in with the new one. The others keep both.",
    force: "Revoke all old passwords, and lock out the devices that still use them",
    done: "finished the rotation",
  },
  cancel: {
    label: "Undo rotation",
    text: "Revokes the new password of the users who have logged in only with the old one. The others keep both.",
    force: "Revoke all new passwords, and lock out the devices that already use them",
    done: "went back to the old password",
  },
};
type Action = keyof typeof ACTIONS;
type Order = { role: string; prefix: string; action: Action; force: boolean };

async function readRotations(role: string, prefix: string, signal: AbortSignal): Promise<Rotations> {
  const users: OpenRotation[] = [];
  let page: Rotations | undefined;
  do {
    page = await ask("GET user-rotations", { parameters: { role, prefix, cursor: page?.next ?? undefined }, signal });
    users.push(...page.users);
  } while (page.next && page.silent_nodes.length === 0 && users.length < MAX_READ);
  return { ...page, users };
}

// Hands over the passwords even if a later request fails, because the node sends them only once.
async function rotate(order: Order, generated: (secrets: GeneratedPassword[]) => void): Promise<string> {
  const pages: RoleRotationDone[] = [];
  try {
    do {
      pages.push(await ask("POST user-rotations", { body: { ...order, cursor: pages.at(-1)?.next } }));
    } while (pages.at(-1)?.next);
  } finally {
    const secrets = pages.flatMap((page) => page.passwords);
    if (secrets.length > 0) generated(secrets);
  }
  const sum = (field: "changed" | "skipped") => pages.reduce((total, page) => total + page[field], 0);
  return doneText(`${plural(sum("changed"), "user")} ${ACTIONS[order.action].done}; ${count(sum("skipped"))} skipped.`, pages.at(-1) ?? {});
}

function ActionForm({ action, submit, close }: { action: Action; submit: (force: boolean) => Promise<string>; close: () => void }) {
  const [force, setForce] = useState(false);
  const words = ACTIONS[action];
  return (
    <FormDialog title={words.label} action={words.label} submit={() => submit(force)} close={close}>
      <p>{words.text}</p>
      {words.force && <Check label={words.force} checked={force} onInput={setForce} />}
    </FormDialog>
  );
}

const UsePill = ({ uses }: Pick<OpenRotation, "uses">) => <Pill tone={USES[uses][1]}>{USES[uses][0]}</Pill>;

// Of one user who has two passwords.
export function PasswordInUse({ name }: { name: string }) {
  const { data } = usePoll(`rotation ${name}`, (signal) =>
    ask("GET user-rotations", { parameters: { prefix: name, limit: 1 }, signal }), 2_000);
  const user = data?.users.find((each) => each.name === name);
  return user ? <UsePill uses={user.uses} /> : <>open</>;
}

const COLUMNS: Column<OpenRotation>[] = [
  { title: "User", head: true, cell: (user) => <UserLink name={user.name} /> },
  { title: "State", cell: (user) => <UsePill uses={user.uses} /> },
  { title: "Client with the old password", wide: true, class: "words", cell: (user) => <ClientLink id={user.old_client_id} /> },
  { title: "Last login with it in this rotation", wide: true, cell: (user) => moment(user.old_login_at) },
];

function Progress({ rotations: { users, next } }: { rotations: Rotations }) {
  const using = (uses: OpenRotation["uses"]) => users.filter((user) => user.uses === uses);
  const waiting = [...using("old"), ...using("unknown")];
  return (
    <>
      {next && <p class="notice notice-warn">This screen counts only the first {plural(users.length, "user")}.</p>}
      <section class="panel" aria-label="Progress">
        <Facts
          rows={[
            ["Use the new password", count(using("new").length)],
            ["Use the old password", count(using("old").length)],
            ["No login seen", count(using("unknown").length)],
          ]}
        />
      </section>
      {waiting.length === 0 && !next && <p class="notice notice-good">All users have switched. You can finish the rotation.</p>}
      {waiting.length > 0 && <Table label="Not switched" columns={COLUMNS} rows={waiting.slice(0, SHOWN)} keyOf={(user) => user.name} />}
      {waiting.length > SHOWN && <p class="quiet">The first {SHOWN} of {count(waiting.length)} users who have not switched.</p>}
    </>
  );
}

export function RotationScreen({ role }: { role: string }) {
  const { name: tenant, userPrefix: prefix } = useTenant();
  const { data, error, refresh } = usePoll(`rotations ${role}`, async (signal) => ({
    role: await ask("GET roles/{name}", { parameters: { name: role }, signal }), ...(await readRotations(role, prefix, signal)),
  }), 3_000);
  const [secrets, setSecrets] = useState<GeneratedPassword[]>([]);
  const save = (generated: GeneratedPassword[]) => {
    const [extension, text] = passwordFile(generated);
    download(`passwords-${role.replace(/[^\w-]/g, "_")}.${extension}`, text);
    setSecrets(generated);
  };
  const button = (action: Action) => {
    const submit = (force: boolean) => rotate({ role, prefix, action, force }, save).finally(refresh);
    const form = (close: () => void) => <ActionForm action={action} submit={submit} close={close} />;
    return <FormButton key={action} needs="POST user-rotations" label={ACTIONS[action].label} form={form} />;
  };
  const startable = data !== null && data.users.length < data.role.users;
  const users = plural(data?.role.users ?? 0, "user") + (tenant && " in the whole cluster");
  const open = data !== null && data.users.length > 0;
  return (
    <>
      <a class="back" href={hashOf("roles")}>All roles</a>
      <Title aside={data && <div class="row">{startable && button("start")}{open && [button("finish"), button("cancel")]}</div>}>
        Passwords of the role <span class="mono break">{role}</span>{tenant && <span class="break"> in the tenant {tenant}</span>}
      </Title>
      {secrets.length > 0 && open && (
        <div class="notice notice-warn row row-apart" role="status">
          Keep the file with the {plural(secrets.length, "new password")}. You cannot get it again after you leave this screen.
          <button type="button" class="button button-small" onClick={() => save(secrets)}>Download again</button>
        </div>
      )}
      <Problem error={error} />
      <Silent nodes={data?.silent_nodes} />
      {!data && !error && <Loading />}
      {data && (open ? <Progress rotations={data} /> : <Empty>No rotation is open. The role has {users}.</Empty>)}
    </>
  );
}
