// Built-in users: the list, and adding one.
import { useState } from "preact/hooks";
import { ask } from "../lib/api";
import type { GeneratedPassword, User } from "../lib/api_types";
import { plural } from "../lib/format";
import { useCursors, usePoll, useSettled } from "../lib/poll";
import { replaceQuery, type Route } from "../lib/route";
import { useTenant } from "../lib/tenant_scope";
import { FormButton } from "../ui/form_dialog";
import { UserLink } from "../ui/own_names";
import { Empty, Field, Loading, Pill, Problem, Title } from "../ui/parts";
import { Below, Pages, Table, type Column } from "../ui/table";
import { NewPassword, rightsOf, UserForm } from "./user";
import { ImportForm } from "./user_import";

const PAGE = 50;

const COLUMNS: Column<User>[] = [
  { title: "User", head: true, cell: (user) => <UserLink name={user.name} /> },
  {
    title: "State",
    cell: (user) => <><Pill>{user.disabled ? "disabled" : "enabled"}</Pill><Below>{user.passwords.length > 1 && "in rotation"}</Below></>,
  },
  { title: "Rights", class: "words", cell: rightsOf },
  { title: "Client id", wide: true, class: "mono words", cell: (user) => user.client_id ?? "any" },
  { title: "Note", wide: true, class: "words", cell: (user) => user.note || "–" },
];

export function UsersScreen({ route }: { route: Route }) {
  const tenant = useTenant().name;
  const filters = useSettled(JSON.stringify(route.query));
  const { prefix, role } = JSON.parse(filters) as Record<string, string>;
  const [cursors, setCursors] = useCursors(filters);
  const cursor = cursors[cursors.length - 1];
  const parameters = { prefix, role, tenant, limit: PAGE, cursor };
  const { data, error, refresh } = usePoll(`users ${filters} ${cursor}`, (signal) =>
    ask("GET users", { parameters, signal }),
  5_000);
  const [secret, setSecret] = useState<GeneratedPassword | null>(null);
  const set = (name: string) => (value: string) => replaceQuery(route, { ...route.query, [name]: value });
  const form = (close: () => void) => <UserForm close={close} done={refresh} generated={setSecret} />;
  const importForm = (close: () => void) => <ImportForm close={close} done={refresh} />;
  const actions = (
    <div class="row">
      <FormButton needs="POST user-import" label="Import" form={importForm} />
      <FormButton needs="POST users" label="Add a user" primary form={form} />
    </div>
  );
  return (
    <>
      <Title aside={actions}>Users</Title>
      <p class="quiet">
        {tenant ? `The built-in users of ${tenant}. ` : data && `${plural(data.total, "built-in user")}. `}
        They log in at listeners that have an authenticator of type <code>builtin</code>{tenant && <>, as <code>{tenant}:NAME</code></>}.
      </p>
      <NewPassword secret={secret} hide={() => setSecret(null)} />
      <form class="filters" role="search" aria-label="Users" onSubmit={(event) => event.preventDefault()}>
        <Field id="prefix" label="Name begins with" value={route.query.prefix ?? ""} onInput={set("prefix")} mono />
        <Field id="role" label="Has the role" value={route.query.role ?? ""} onInput={set("role")} />
      </form>
      <Problem error={error} />
      {!data && !error && <Loading />}
      {data?.users.length === 0 && <Empty>No user matches.</Empty>}
      {data && data.users.length > 0 && <Table label="Users" columns={COLUMNS} rows={data.users} keyOf={(user) => user.name} />}
      {data && <Pages cursors={cursors} next={data.next} turn={setCursors} />}
    </>
  );
}
