// Client ids, users and addresses that may not connect: the list, a new ban, and lifting one.
import { useState } from "preact/hooks";
import { ask } from "../lib/api";
import type { Ban, NewBan } from "../lib/api_types";
import { banOfClient, useBans } from "../lib/bans";
import { useAllowed } from "../lib/caller";
import { count, moment } from "../lib/format";
import { replaceQuery, type Route } from "../lib/route";
import { useTenant, type TenantScope } from "../lib/tenant_scope";
import { ConfirmButton } from "../ui/confirm";
import { FormButton, FormDialog } from "../ui/form_dialog";
import { Choice, Empty, Field, Loading, Problem, Silent, Title } from "../ui/parts";
import { Below, Table, type Column } from "../ui/table";

const SHOWN = 200;

const KINDS = { client_id: "Client id", user_name: "User", address: "Address or range" };
type Kind = keyof typeof KINDS;
const KIND_OPTIONS = (["client_id", "user_name", "address"] as const).map((kind): [Kind, string] => [kind, KINDS[kind]]);
const DURATIONS: [string, string][] = [
  ["600", "10 minutes"], ["3600", "1 hour"], ["86400", "1 day"], ["604800", "1 week"], ["", "Until it is lifted"],
];

const kindOf = (ban: Ban): Kind => (ban.client_id !== null ? "client_id" : ban.user_name !== null ? "user_name" : "address");
const nameOf = (ban: Ban) => ban[kindOf(ban)] ?? "";
const untilOf = (ban: Ban) => (ban.until ? moment(ban.until) : "it is lifted");
const targetOf = (kind: Kind, name: string): Pick<NewBan, Kind> => ({ [kind]: name });
const ownNameOf = (ban: Ban, tenant: TenantScope) => (ban.client_id ? tenant.ownId(ban.client_id) : tenant.ownUser(nameOf(ban)));

// The node lists a single address without the length of its prefix.
const comparable = (kind: Kind, name: string) => (kind === "address" ? name.toLowerCase().replace(/^([\d.]+)\/32$|\/128$/, "$1") : name);

// A new ban replaces the operators' ban of the same name.
async function findReplaced(kind: Kind, name: string): Promise<Ban | undefined> {
  const { bans } = await ask("GET bans", {});
  return bans.find((ban) => ban.source === "operator" && comparable(kind, ban[kind] ?? "") === comparable(kind, name));
}

function BanForm({ clientId, close, done }: { clientId: string; close: () => void; done?: () => void }) {
  const tenant = useTenant();
  const [kind, setKind] = useState<Kind>("client_id");
  const [name, setName] = useState(tenant.ownId(clientId));
  const [seconds, setSeconds] = useState("3600");
  const [note, setNote] = useState("");
  const kinds = KIND_OPTIONS.filter(([each]) => !tenant.name || each !== "address");
  const whole = kind === "client_id" ? tenant.wholeId(name) : tenant.wholeUser(name);
  const findLoss = async () => {
    const old = await findReplaced(kind, whole);
    const shortens = old && seconds !== "" && (!old.until || Date.parse(old.until) > Date.now() + Number(seconds) * 1000);
    const rewrites = old?.note && note && note !== old.note;
    if (!old || !(shortens || rewrites)) return null;
    return `${name} is banned already, until ${untilOf(old)}${old.note && `, with the note “${old.note}”`}. ` +
      `The new ban replaces its duration${note && " and its note"}.`;
  };
  const warning = { about: [kind, name, seconds, note], action: "Replace the ban", find: findLoss };
  const submit = async () => {
    const old = await findReplaced(kind, whole);
    await ask("POST bans", { body: { ...targetOf(kind, whole), note: note || old?.note, seconds: seconds ? Number(seconds) : undefined } });
    done?.();
    return `${name} is banned.`;
  };
  return (
    <FormDialog title="Ban a client" action="Ban" warning={warning} submit={submit} close={close}>
      <p class="quiet">Clients that match are disconnected on all nodes, and refused until the ban ends.</p>
      <Choice id="ban-kind" label="Ban by" value={kind} onInput={setKind} options={kinds} />
      <Field
        id="ban-name" label={KINDS[kind]} value={name} onInput={setName} placeholder={kind === "address" ? "192.0.2.0/24" : ""}
        mono required
      />
      <Choice id="ban-seconds" label="Duration" value={seconds} onInput={setSeconds} options={DURATIONS} />
      <Field id="ban-note" label="Note" value={note} onInput={setNote} />
    </FormDialog>
  );
}

function BanButton({ label, clientId = "", done }: { label: string; clientId?: string; done?: () => void }) {
  const form = (close: () => void) => <BanForm clientId={clientId} close={close} done={done} />;
  return <FormButton needs="POST bans" label={label} primary={!clientId} form={form} />;
}

function Lift({ ban, done, label }: { ban: Ban; done: () => void; label?: string }) {
  const name = ownNameOf(ban, useTenant());
  if (ban.source === "configuration") return <span class="quiet small">banned in the configuration</span>;
  return (
    <ConfirmButton
      needs="DELETE bans" label={label ?? "Lift"} question={`Lift the ban of ${name}?`} text="It can connect again at once."
      danger={false} small={!label}
      act={async () => {
        await ask("DELETE bans", { parameters: targetOf(kindOf(ban), nameOf(ban)) });
        return `${name} is no longer banned.`;
      }}
      done={done}
    />
  );
}

// For a client's page: lifts the ban of its id or user if there is one, and else bans it.
export function BanOrLift({ clientId, username }: { clientId: string; username?: string | null }) {
  const { data, error, refresh } = useBans();
  if (!data && !error) return null;
  const ban = banOfClient(data, clientId, username);
  if (!ban) return <BanButton label="Ban" clientId={clientId} done={refresh} />;
  return <Lift ban={ban} done={refresh} label={ban.client_id ? "Lift ban" : "Lift ban of its user"} />;
}

const columnsOf = (tenant: TenantScope): Column<Ban>[] => [
  { title: "Banned", head: true, class: "mono", cell: (ban) => ownNameOf(ban, tenant) },
  { title: "Kind", class: "nowrap", cell: (ban) => KINDS[kindOf(ban)] },
  { title: "Until", cell: untilOf },
  { title: "Source", wide: true, cell: (ban) => <>{ban.source}<Below>{ban.node && `only on ${ban.node}`}</Below></> },
  { title: "Note", wide: true, class: "words", cell: (ban) => ban.note || "–" },
];

export function BansScreen({ route }: { route: Route }) {
  const { data, error, refresh } = useBans();
  const tenant = useTenant();
  const text = route.query.text ?? "";
  const bans = data?.bans.filter((ban) => tenant.hasId(ban.client_id) || tenant.hasUser(ban.user_name))
    .filter((ban) => ownNameOf(ban, tenant).includes(text) || ban.note.includes(text));
  const lift: Column<Ban> = { title: "Action", cell: (ban) => <Lift ban={ban} done={refresh} /> };
  const columns = useAllowed("DELETE bans") ? [...columnsOf(tenant), lift] : columnsOf(tenant);
  const keyOf = (ban: Ban) => `${kindOf(ban)} ${ban.source} ${ban.node} ${nameOf(ban)}`;
  return (
    <>
      <Title aside={<BanButton label="Add a ban" done={refresh} />}>Bans</Title>
      {tenant.name && <p class="quiet">The ban of an address holds for all tenants. Select the whole cluster to see such bans.</p>}
      <form class="filters" role="search" aria-label="Bans" onSubmit={(event) => event.preventDefault()}>
        <Field id="text" label="Name or note contains" value={text} onInput={(value) => replaceQuery(route, { text: value })} />
      </form>
      <Problem error={error} />
      <Silent nodes={data?.silent_nodes} />
      {!data && !error && <Loading />}
      {bans?.length === 0 && <Empty>{text ? "No ban matches." : "Nobody is banned."}</Empty>}
      {bans && bans.length > 0 && <Table label="Bans" columns={columns} rows={bans.slice(0, SHOWN)} keyOf={keyOf} />}
      {bans && bans.length > SHOWN && <p class="quiet">The first {SHOWN} of {count(bans.length)}; the search finds the others.</p>}
    </>
  );
}
