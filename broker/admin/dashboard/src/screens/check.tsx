// One check: what it requires, how often it has failed, and which clients fail it.
import { ask } from "../lib/api";
import { useAllowed } from "../lib/caller";
import { listOf } from "../lib/definitions";
import { count } from "../lib/format";
import { usePoll } from "../lib/poll";
import { hashOf } from "../lib/route";
import { Empty, Facts, Loading, Pill, Problem, Silent, Title } from "../ui/parts";
import { Below } from "../ui/table";
import { DeleteDefinition } from "./definition_dialog";
import { EditDefinition } from "./definitions";
import { ProblemTable, useProblems } from "./problems";

function FailingClients({ name }: { name: string }) {
  const { data, error } = useProblems({ limit: 1_000 });
  if (!data) return error ? <Problem error={error} /> : <Loading />;
  const clients = data.clients
    .map((each) => ({ ...each, problems: each.problems.filter(({ text }) => text.includes(`check '${name}'`)) }))
    .filter((each) => each.problems.length > 0);
  return (
    <>
      <Silent nodes={data.silent_nodes} />
      {clients.length > 0 ? <ProblemTable clients={clients} /> : <Empty>No client is known to have failed it recently.</Empty>}
      {data.truncated && <p class="quiet">Only the first {count(data.clients.length)} clients with problems were searched.</p>}
    </>
  );
}

export function CheckScreen({ name }: { name: string }) {
  const { data, error, refresh } = usePoll("check", (signal) => ask("GET definitions", { signal }), 2_000);
  // That of a file comes first, and is the one that acts.
  const check = data?.definitions.find((each) => each.kind === "checks" && each.name === name && each.state !== "deleting");
  const fields = check?.fields;
  const mayTry = useAllowed("PUT definitions/{kind}/{name}");
  const actions = fields && (
    <div class="row">
      {mayTry && <a class="button" href={hashOf("sql", null, { kind: "checks", name })}>Try SQL</a>}
      <EditDefinition stored={check} saved={refresh} />
      <DeleteDefinition stored={check} done={() => location.assign(hashOf("rules"))} />
    </div>
  );
  return (
    <>
      <a class="back" href={hashOf("rules")}>All rules</a>
      <Title aside={actions}><span class="mono break">{name}</span></Title>
      <Problem error={error} />
      <Silent nodes={data?.silent_nodes} />
      {!data && !error && <Loading />}
      {data && !check && <Empty>There is no check of this name.</Empty>}
      {check && (
        <>
          <div class="panel">
            <Facts
              rows={[
                ["State", <Pill key="state">{check.state}</Pill>],
                ["Failed messages", <>{count(check.failures)}<Below>on all nodes, since each started</Below></>],
                ["Messages on", fields ? listOf(fields.topics).map((topic) => <p key={topic} class="mono">{topic}</p>) : "see its file"],
                ["A message that fails is", !fields ? "see its file" : fields.action === "count" ? "counted and delivered" : "refused"],
              ]}
            />
          </div>
          {fields && <><h2>Condition</h2><pre class="panel rules">{String(fields.require)}</pre></>}
          <h2>Clients that fail it</h2>
          <FailingClients name={name} />
        </>
      )}
    </>
  );
}
