// Rules and checks: what each has done, and the way to change it.
import { ask } from "../lib/api";
import type { Connector, Definition } from "../lib/api_types";
import { useAllowed } from "../lib/caller";
import { listOf } from "../lib/definitions";
import { count } from "../lib/format";
import { usePoll } from "../lib/poll";
import { hashOf } from "../lib/route";
import { Empty, Loading, Pill, Problem, Silent, Title } from "../ui/parts";
import { NameLink, Table, type Column } from "../ui/table";
import { errorOf, State } from "./connectors";
import { EditDefinition } from "./definitions";

const RULE_COLUMNS: Column<Connector>[] = [
  { title: "Name", head: true, cell: (row) => <NameLink href={hashOf("rules", row.name)} name={row.name} /> },
  { title: "Messages on", class: "words", cell: (row) => <span class="mono">{row.topics?.join(", ")}</span> },
  { title: "State", cell: (row) => <State row={row} /> },
  { title: "Sent", number: true, cell: (row) => count(row.sent) },
  { title: "Filtered", number: true, cell: (row) => count(row.filtered) },
  { title: "Queued", number: true, cell: (row) => count(row.queued_messages) },
  { title: "Dead letters", number: true, cell: (row) => count(row.dead_letters) },
  { title: "Error", class: "words", cell: errorOf },
];

const textOf = (value: unknown) => value !== undefined && <span class="mono">{listOf(value).join(", ")}</span>;

const checkColumns = (saved: () => void): Column<Definition>[] => [
  { title: "Name", head: true, cell: (row) => <NameLink href={hashOf("checks", row.name)} name={row.name} /> },
  { title: "Messages on", class: "words", cell: (row) => textOf(row.fields?.topics) },
  { title: "Condition", class: "words", cell: (row) => textOf(row.fields?.require) },
  { title: "State", cell: (row) => <Pill>{row.state}</Pill> },
  { title: "Actions", cell: (row) => (row.fields ? <EditDefinition stored={row} saved={saved} small /> : "defined in a file") },
];

function Checks() {
  const { data, error, refresh } = usePoll("checks", (signal) => ask("GET definitions", { signal }), 2_000);
  const checks = data?.definitions.filter((each) => each.kind === "checks" && each.state !== "deleting");
  return (
    <>
      <h2>Checks</h2>
      <Problem error={error} />
      {checks?.length === 0 && <Empty>There are no checks. A check counts or refuses messages with a bad payload.</Empty>}
      {!!checks?.length && (
        <Table cards label="Checks" columns={checkColumns(refresh)} rows={checks} keyOf={(row) => `${row.source} ${row.name}`} />
      )}
    </>
  );
}

export function RulesScreen() {
  const { data, error } = usePoll("rules", (signal) => ask("GET connectors", { signal }));
  const rules = data?.connectors.filter((each) => each.select || each.type === "republish");
  const mayList = useAllowed("GET definitions");
  const links = (
    <div class="row">
      {mayList && <a class="button" href={hashOf("definitions")}>Definitions</a>}
      {useAllowed("POST rules/try") && <a class="button" href={hashOf("sql")}>New rule or check</a>}
    </div>
  );
  return (
    <>
      <Title aside={links}>Rules</Title>
      <Problem error={error} />
      <Silent nodes={data?.silent_nodes} />
      {!data && !error && <Loading />}
      {rules?.length === 0 && <Empty>There are no rules. A rule filters, reshapes and republishes messages with SQL.</Empty>}
      {!!rules?.length && <Table cards label="Rules" columns={RULE_COLUMNS} rows={rules} keyOf={(row) => row.name} />}
      {mayList && <Checks />}
    </>
  );
}
