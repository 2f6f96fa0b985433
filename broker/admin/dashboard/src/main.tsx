// The page: navigation, what is asked all the time, and the screen that the address names.
import { render } from "preact";
import { useEffect, useRef, useState } from "preact/hooks";
import { ask, onUnauthorized, renewTokensWith, setToken, token } from "./lib/api";
import type { Caller } from "./lib/api_types";
import { allows, CallerContext } from "./lib/caller";
import { lacksPast, NO_HISTORY, remember, type History } from "./lib/history";
import { endSignOn, finishSignOn, forgetSignOn, renewToken } from "./lib/oidc";
import { EVERY_MS, usePoll } from "./lib/poll";
import { useRoute, type Route } from "./lib/route";
import { GAP_MS } from "./lib/scale";
import { useTenant } from "./lib/tenant_scope";
import { followSystem } from "./lib/theme";
import { showInvisibleCharacters, visible } from "./lib/visible";
import { BansScreen } from "./screens/bans";
import { CheckScreen } from "./screens/check";
import { ClientScreen } from "./screens/client";
import { ClientsScreen } from "./screens/clients";
import { ConfigScreen } from "./screens/config";
import { ConnectorScreen, ConnectorsScreen } from "./screens/connectors";
import { DefinitionsScreen } from "./screens/definitions";
import { EventsScreen } from "./screens/events";
import { ExplainScreen } from "./screens/explain";
import { LiveScreen } from "./screens/live";
import { OverviewScreen } from "./screens/overview";
import { PartitionsScreen } from "./screens/partitions";
import { PendingScreen } from "./screens/pending";
import { ProblemsScreen } from "./screens/problems";
import { QueueScreen, QueuesScreen } from "./screens/queues";
import { RetainedScreen } from "./screens/retained";
import { RolesScreen } from "./screens/roles";
import { RotationScreen } from "./screens/rotation";
import { RulesScreen } from "./screens/rules";
import { SqlScreen } from "./screens/sql";
import { StreamScreen, StreamsScreen } from "./screens/streams";
import { SubscriptionsScreen } from "./screens/subscriptions";
import { TenantScreen, TenantsScreen } from "./screens/tenants";
import { TopicsScreen } from "./screens/topics";
import { TraceScreen, TracesScreen } from "./screens/trace";
import { UserScreen } from "./screens/user";
import { UsersScreen } from "./screens/users";
import { DataAge } from "./ui/age";
import { Navigation, SCREENS, screensOf } from "./ui/navigation";
import { Empty, Loading, Problem, Title } from "./ui/parts";
import { SignIn } from "./ui/sign_in";
import { TenantSelector } from "./ui/tenant_selector";
import { Toasts } from "./ui/toast";

function Screen({ route, history, error }: { route: Route; history: History; error: unknown }) {
  const tenant = useTenant();
  const { overview } = history;
  const nodes = overview?.nodes.map((node) => node.node) ?? [];
  const query = JSON.stringify(route.query); // a form that begins with its values begins anew when it changes
  switch (route.screen) {
    case "clients":
      return route.id ? <ClientScreen key={route.id} id={tenant.wholeId(route.id)} /> : <ClientsScreen route={route} nodes={nodes} />;
    case "subscriptions":
      return <SubscriptionsScreen route={route} />;
    case "live":
      return <LiveScreen route={route} />;
    case "trace":
      return route.id ? <TraceScreen key={route.id} id={route.id} /> : <TracesScreen key={query} route={route} />;
    case "users":
      return route.id ? <UserScreen key={route.id} name={tenant.wholeUser(route.id)} /> : <UsersScreen route={route} />;
    case "roles":
      return route.id ? <RotationScreen key={route.id} role={route.id} /> : <RolesScreen />;
    case "tenants":
      return route.id ? <TenantScreen name={route.id} /> : <TenantsScreen route={route} />;
    case "bans":
      return <BansScreen route={route} />;
    case "problems":
      return <ProblemsScreen route={route} />;
    case "events":
      return <EventsScreen route={route} />;
    case "retained":
      return <RetainedScreen route={route} />;
    case "topics":
      return <TopicsScreen key={route.tenant} overview={overview} />;
    case "explain":
      return <ExplainScreen key={query} route={route} />;
    case "sql":
      return <SqlScreen key={query} route={route} />;
    case "definitions":
      return <DefinitionsScreen />;
    case "partitions":
      return <PartitionsScreen />;
    case "queues":
      if (!route.id) return <QueuesScreen />;
      return <QueueScreen key={route.id} route={route} name={tenant.wholeGroup(route.id)} overview={overview} />;
    case "streams":
      return route.id ? <StreamScreen key={route.id} name={route.id} /> : <StreamsScreen />;
    case "connectors":
      return route.id ? <ConnectorScreen name={route.id} list="connectors" overview={overview} /> : <ConnectorsScreen />;
    case "rules":
      return route.id ? <ConnectorScreen name={route.id} list="rules" overview={overview} /> : <RulesScreen />;
    case "checks":
      return route.id ? <CheckScreen key={route.id} name={route.id} /> : <RulesScreen />;
    case "pending":
      return <PendingScreen route={route} />;
    case "config":
      return <ConfigScreen route={route} />;
    default:
      return <OverviewScreen history={history} error={error} />;
  }
}

function Forbidden({ caller }: { caller: Caller }) {
  return (
    <>
      <Title>Not allowed</Title>
      <Empty>
        {caller.tenant ? "A tenant's token" : `The token ${caller.name} has the role ${caller.role}, which`} does not allow this screen.
      </Empty>
    </>
  );
}

// The overview is asked for all the time, whatever the screen.
function useHistory(allowed: boolean, shown: boolean): { history: History; error: unknown } {
  const known = useRef(NO_HISTORY);
  const answered = useRef(-Infinity);
  const { data, error } = usePoll(`overview ${allowed}`, async (signal) => {
    if (!allowed) return null;
    // When the page opens, or comes back from the background, the nodes know what it has missed.
    const missed = performance.now() - answered.current > GAP_MS || lacksPast(known.current);
    const overview = await ask("GET overview", { signal, parameters: { history: missed || undefined } });
    answered.current = performance.now();
    // Here, because the poll may discard this answer, which `answered` has counted.
    known.current = remember(known.current, overview);
    return known.current;
  }, EVERY_MS, shown);
  return { history: data ?? NO_HISTORY, error };
}

function Board({ route: asked, signOut }: { route: Route; signOut: (() => void) | null }) {
  const { data: caller, error: noCaller } = usePoll("whoami", (signal) => ask("GET whoami", { signal }), 5_000, false);
  const { history, error } = useHistory(allows(caller, "GET overview"), asked.screen === "overview");
  // A token that manages only users begins with those.
  const shown = asked.screen === "overview" ? screensOf(caller)[0]?.[0] ?? "overview" : asked.screen;
  // A tenant's own token sees its tenant, whatever the address selects.
  const own = caller?.tenant;
  const route = { ...asked, screen: shown, tenant: own ?? asked.tenant, id: own && shown === "tenants" ? own : asked.id };
  const known = SCREENS.some(([screen]) => screen === shown);
  const allowed = known ? screensOf(caller).some(([screen]) => screen === shown) : allows(caller, "GET overview");
  const main = useRef<HTMLElement>(null);
  const place = `${route.screen} ${route.id ?? ""}`;
  const first = useRef(true);
  useEffect(() => {
    const name = SCREENS.find(([screen]) => screen === route.screen)?.[1] ?? "Overview";
    document.title = `${visible(route.id ?? name)} · SkeinMQ`;
    // A new screen is read from its beginning; when the page is opened, the focus stays where the browser puts it.
    if (!first.current) main.current?.querySelector<HTMLElement>("#title")?.focus();
    first.current = false;
  }, [place]);
  return (
    <div class="layout">
      <Navigation route={route} caller={caller} signOut={signOut} />
      <main id="main" ref={main} tabIndex={-1}>
        <CallerContext.Provider value={caller}>
          {!caller && (noCaller ? <Problem error={noCaller} /> : <Loading />)}
          {caller && (
            <TenantSelector route={route}>
              {allowed ? <Screen route={route} history={history} error={error} /> : <Forbidden caller={caller} />}
            </TenantSelector>
          )}
        </CallerContext.Provider>
      </main>
      <DataAge />
    </div>
  );
}

function App({ refusal }: { refusal: string | null }) {
  const route = useRoute();
  const [wanted, setWanted] = useState(refusal); // a token is; why the last one was not right
  const [signedIn, setSignedIn] = useState(token() !== "");
  useEffect(() => onUnauthorized(setWanted), []);
  const signIn = (value: string) => {
    forgetSignOn();
    setToken(value);
    setSignedIn(true);
    setWanted(null);
  };
  const signOut = () => {
    setToken("");
    setSignedIn(false);
    setWanted("");
    void endSignOn();
  };
  const skip = (event: Event) => {
    event.preventDefault(); // the address has the screen in it
    document.getElementById("main")?.focus();
  };
  return (
    <>
      <a class="skip" href="#main" onClick={skip}>Skip to the content</a>
      {wanted === null ? <Board route={route} signOut={signedIn ? signOut : null} /> : <SignIn why={wanted} submit={signIn} />}
      <Toasts />
    </>
  );
}

const root = document.getElementById("app");
if (root) {
  root.textContent = "";
  followSystem();
  showInvisibleCharacters();
  renewTokensWith(renewToken);
  void finishSignOn().then((refusal) => render(<App refusal={refusal} />, root));
}
