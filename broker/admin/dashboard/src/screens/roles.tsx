// Roles of built-in users: their rules, and adding, changing and deleting one.
import { useState } from "preact/hooks";
import { ask, doneText } from "../lib/api";
import type { Role } from "../lib/api_types";
import { plural } from "../lib/format";
import { useCursors, usePoll } from "../lib/poll";
import { hashOf } from "../lib/route";
import { rulesOfText, rulesText } from "../lib/rules";
import { ConfirmButton } from "../ui/confirm";
import { FormButton, FormDialog } from "../ui/form_dialog";
import { Empty, Field, Loading, Problem, TextArea, Title } from "../ui/parts";
import { Pages } from "../ui/table";
import { FIRST_RULE, RuleList, rulesOfForm } from "./role_rules";

const PAGE = 50;
const MOST_IN_FORM = 50; // rules

async function roleExists(name: string): Promise<boolean> {
  const { roles } = await ask("GET roles", { parameters: { prefix: name, limit: 1 } });
  return roles[0]?.name === name;
}

// lost: the rights that the users would lose; null if the node cannot compare so many rules.
function lossText(users: number, lost: string[] | null): string | null {
  if (users === 0 || lost?.length === 0) return null;
  return lost
    ? [`This takes rights from ${plural(users, "user")}:`, ...lost].join("\n• ")
    : `This may take rights from ${plural(users, "user")}. The role has too many rules to compare them.`;
}

// role: to be changed; none: a new one, whose name must be free, for PUT would replace that role.
function RoleForm({ role, close, done }: { role?: Role; close: () => void; done: () => void }) {
  const [name, setName] = useState(role?.name ?? "");
  const [list, setList] = useState(role?.rules ?? [FIRST_RULE]);
  const [yaml, setYaml] = useState(list.length > MOST_IN_FORM ? rulesText(list) : null); // null: the form is shown
  const rules = yaml ?? rulesText(list);
  const [note, setNote] = useState(role?.note ?? "");
  const request = () => ({ body: { rules: yaml === null ? rulesOfForm(list) : rulesOfText(yaml), note }, revision: role?.revision ?? 0 });
  const findLoss = async () => {
    if (!role || rules === rulesText(role.rules)) return null;
    const { users, lost = null } = await ask("PUT roles/{name}", { ...request(), parameters: { name, dry_run: true } });
    return lossText(users, lost);
  };
  const submit = async () => {
    if (!role && (await roleExists(name))) throw new Error(`There is a role ${name} already. Edit it, or choose another name.`);
    const answer = await ask("PUT roles/{name}", { ...request(), parameters: { name } });
    done();
    return doneText(`The role ${name} is saved.`, answer);
  };
  return (
    <FormDialog
      title={role ? `Edit the role ${name}` : "Add a role"} action="Save"
      warning={{ about: rules, action: "Save anyway", find: findLoss }} submit={submit} close={close}
    >
      {!role && <Field id="name" label="Role name" value={name} onInput={setName} mono required />}
      {yaml !== null && <TextArea id="rules" label="Rules" value={yaml} onInput={setYaml} rows={8} />}
      {yaml === null && (
        <>
          <RuleList rules={list} change={setList} />
          <div class="row">
            <button type="button" class="button" onClick={() => setList([...list, { allow: [], topics: [""] }])}>Add a rule</button>
            <button type="button" class="button" onClick={() => setYaml(rules)}>Use YAML</button>
          </div>
        </>
      )}
      <p class="quiet small">The first rule that matches decides; the rest is denied. %u is the user name, %c the client id.</p>
      <Field id="note" label="Note" value={note} onInput={setNote} />
    </FormDialog>
  );
}

function RolePanel({ role, done }: { role: Role; done: () => void }) {
  const remove = async () =>
    doneText(`The role ${role.name} is deleted.`, await ask("DELETE roles/{name}", { parameters: { name: role.name } }));
  return (
    <section class="panel role" aria-label={`Role ${role.name}`}>
      <div class="row">
        <h2 class="mono break">{role.name}</h2>
        <a href={hashOf("users", null, { role: role.name })}>{plural(role.users, "user")}</a>
        {role.users > 0 && <a href={hashOf("roles", role.name)}>Password rotation</a>}
        <span class="quiet break role-note">{role.note}</span>
        <FormButton needs="PUT roles/{name}" label="Edit" small form={(close) => <RoleForm role={role} close={close} done={done} />} />
        {role.users === 0 && (
          <ConfirmButton
            needs="DELETE roles/{name}" label="Delete" question={`Delete the role ${role.name}?`} text="No user has it." small done={done}
            act={remove}
          />
        )}
      </div>
      <pre class="rules">{rulesText(role.rules) || "No rules: it allows nothing."}</pre>
    </section>
  );
}

export function RolesScreen() {
  const [cursors, setCursors] = useCursors("");
  const cursor = cursors[cursors.length - 1];
  const { data, error, refresh } = usePoll(`roles ${cursor}`, (signal) =>
    ask("GET roles", { parameters: { limit: PAGE, cursor }, signal }),
  2_000);
  const form = (close: () => void) => <RoleForm close={close} done={refresh} />;
  return (
    <>
      <Title aside={data && <FormButton needs="PUT roles/{name}" label="Add a role" primary form={form} />}>Roles</Title>
      <p class="quiet">A role is a list of access rules that built-in users share. A change also acts on clients that are connected.</p>
      <Problem error={error} />
      {!data && !error && <Loading />}
      {data?.roles.length === 0 && <Empty>There are no roles.</Empty>}
      {data?.roles.map((role) => <RolePanel key={role.name} role={role} done={refresh} />)}
      {data && <Pages cursors={cursors} next={data.next} turn={setCursors} />}
    </>
  );
}
