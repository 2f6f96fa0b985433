// What is wrong with clients: the list of the whole cluster, and the sentences about one client.
import { ask } from "../lib/api";
import type { ClientProblems, Problem as ClientProblem } from "../lib/api_types";
import { isByBan, useBans, withoutLifted } from "../lib/bans";
import { useAllowed } from "../lib/caller";
import { count, moment, plural } from "../lib/format";
import { usePoll, useSettled } from "../lib/poll";
import { PROBLEM_KINDS } from "../lib/reasons";
import { hashOf, replaceQuery, type Route } from "../lib/route";
import { withPages } from "../lib/sentences";
import { tenantOfId, useTenant } from "../lib/tenant_scope";
import { Choice, Empty, Field, Loading, optionOf, Pill, Problem, Silent, Title } from "../ui/parts";
import { Below, ClientLink, Table, type Column } from "../ui/table";

const SHOWN = 100;

const kindOf = (problem: ClientProblem) => PROBLEM_KINDS.get(problem.kind) ?? problem.kind;

export function useProblems(filters: { search?: string; kind?: ClientProblem["kind"]; limit?: number }) {
  const parameters = { tenant: useTenant().name, limit: SHOWN, ...filters };
  const { data, error } = usePoll(`problems ${JSON.stringify(filters)}`, (signal) => ask("GET problems", { parameters, signal }), 5_000);
  const bans = useBans(!!data?.clients.some((each) => each.problems.some(isByBan))).data;
  if (!data) return { data, error };
  const clients = data.clients
    .map((each) => ({ ...each, problems: withoutLifted(each.problems, bans, each.client_id, each.username) }))
    .filter((each) => each.problems.length > 0);
  return { data: { ...data, clients, total: data.total - (data.clients.length - clients.length) }, error };
}

// Explain judges neither wills nor limits, so it could call such a request allowed.
function explainHash(client: string, username: string, { action, topic }: ClientProblem): string | null {
  if (!topic || !action || action === "will") return null;
  return hashOf("explain", null, { tenant: tenantOfId(client), topic, client, username, action });
}

export function ProblemSentences({ id, username, problems }: { id: string; username?: string | null; problems: ClientProblem[] }) {
  const mayExplain = useAllowed("GET explain");
  if (problems.length === 0) return null;
  return (
    <ul class="notice notice-bad diagnosis" aria-label="What is wrong">
      {problems.map((problem) => {
        const explain = mayExplain && explainHash(id, username ?? "", problem);
        return (
          <li key={problem.kind}>
            <p>{withPages(problem.text)}</p>
            <p class="small">
              {kindOf(problem)}{problem.since && moment(problem.since) !== moment(problem.at) && ` · since ${moment(problem.since)}`}
              {problem.at && ` · last at ${moment(problem.at)}`}
              {explain && <> · <a href={explain}>Is it allowed now?</a></>}
            </p>
          </li>
        );
      })}
    </ul>
  );
}

export function ProblemsNotice() {
  const { data, error } = useProblems({});
  if (!data) return <Problem error={error} />;
  if (data.total === 0) return null;
  return (
    <div class="notice notice-warn" role="status">
      {data.truncated && "At least "}
      <a href={hashOf("problems", null, { tenant: "" })}>{plural(data.total, "client has a problem", "clients have problems")}</a>.
    </div>
  );
}

const COLUMNS: Column<ClientProblems>[] = [
  { title: "Client id", head: true, class: "address", cell: (row) => <><ClientLink id={row.client_id} /><Below>{row.address}</Below></> },
  { title: "Problem", cell: (row) => row.problems.map((each) => <p key={each.kind}><Pill tone="bad">{kindOf(each)}</Pill></p>) },
  { title: "What happened", class: "words", cell: (row) => row.problems.map((each) => <p key={each.kind}>{withPages(each.text)}</p>) },
  { title: "Last time", wide: true, class: "nowrap", cell: (row) => moment(row.problems[0]?.at) },
];

export function ProblemTable({ clients }: { clients: ClientProblems[] }) {
  return <Table cards label="Clients with problems" columns={COLUMNS} rows={clients} keyOf={(row) => row.client_id} />;
}

export function ProblemsScreen({ route }: { route: Route }) {
  const { search = "", kind = "" } = route.query;
  const { data, error } = useProblems({ search: useSettled(search), kind: optionOf([...PROBLEM_KINDS], kind) });
  const set = (name: string) => (value: string) => replaceQuery(route, { ...route.query, [name]: value });
  return (
    <>
      <Title>Problems</Title>
      <form class="filters" role="search" aria-label="Problems" onSubmit={(event) => event.preventDefault()}>
        <Field id="search" label="Id, user or address" value={search} onInput={set("search")} mono />
        <Choice id="kind" label="Kind" value={kind} onInput={set("kind")} options={[["", "All"], ...PROBLEM_KINDS]} />
      </form>
      <Problem error={error} />
      <Silent nodes={data?.silent_nodes} />
      {!data && !error && <Loading />}
      {data?.clients.length === 0 && <Empty>{search || kind ? "No problem matches." : "No client has a known problem."}</Empty>}
      {data && data.clients.length > 0 && <ProblemTable clients={data.clients} />}
      {data?.truncated && <p class="quiet">{data.clients.length} of at least {count(data.total)} clients. The filters find the others.</p>}
    </>
  );
}
