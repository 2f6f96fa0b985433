// The page: navigation, what is asked all the time, and the screen that the address names.
import { render } from "preact";
import { useEffect, useRef, useState } from "preact/hooks";
import { ask, onUnauthorized, setToken, token } from "./lib/api";
import { allows, CallerContext } from "./lib/caller";
import { NO_HISTORY, remember, type History } from "./lib/history";
import { usePoll } from "./lib/poll";
import { hashOf, useRoute, type Route } from "./lib/route";
import { GAP_MS } from "./lib/scale";
import { chooseTheme, followSystem, storedTheme, type Theme } from "./lib/theme";
import type { Caller, Overview } from "./lib/types";
import { BansScreen } from "./screens/bans";
import { ClientScreen } from "./screens/client";
import { ClientsScreen, SlowScreen } from "./screens/clients";
import { ConfigScreen } from "./screens/config";
import { ConnectorScreen, ConnectorsScreen } from "./screens/connectors";
import { EventsScreen } from "./screens/events";
import { ExplainScreen } from "./screens/explain";
import { LiveScreen } from "./screens/live";
import { OverviewScreen } from "./screens/overview";
import { PartitionsScreen } from "./screens/partitions";
import { RetainedScreen } from "./screens/retained";
import { RolesScreen } from "./screens/roles";
import { SubscriptionsScreen } from "./screens/subscriptions";
import { TopicsScreen } from "./screens/topics";
import { TraceScreen, TracesScreen } from "./screens/trace";
import { UserScreen } from "./screens/user";
import { UsersScreen } from "./screens/users";
import { Icon } from "./ui/icons";
import { Empty, Loading, Problem, Title } from "./ui/parts";
import { SignIn } from "./ui/sign_in";
import { Toasts } from "./ui/toast";

// Address, name, and the request without which the screen is not offered.
const SCREENS: [string, string, string][] = [
  ["overview", "Overview", "GET overview"],
  ["clients", "Clients", "GET clients"],
  ["subscriptions", "Subscriptions", "GET subscriptions"],
  ["slow", "Slow consumers", "GET clients"],
  ["events", "Events", "GET events"],
  ["live", "Live topics", "GET retained"],
  ["retained", "Retained", "GET retained"],
  ["topics", "Try topics", "GET overview"],
  ["explain", "Explain", "GET explain"],
  ["trace", "Trace", "GET traces"],
  ["users", "Users", "GET users"],
  ["roles", "Roles", "GET roles"],
  ["bans", "Bans", "GET bans"],
  ["connectors", "Connectors", "GET connectors"],
  ["partitions", "Partitions", "GET copies"],
  ["config", "Configuration", "GET config"],
];

const screensOf = (caller: Caller | null) => SCREENS.filter(([, , needs]) => allows(caller, needs));

function Brand() {
  return (
    <a class="brand" href={hashOf("overview")}>
      <svg viewBox="0 0 32 32" aria-hidden="true">
        <rect width="32" height="32" rx="8" class="brand-back" />
        <path class="brand-birds" d="M13 9.6 16 7.4l3 2.2M7.6 15.6l3-2.2 3 2.2M18.4 15.6l3-2.2 3 2.2" />
        <path class="brand-birds" d="M3.6 22.2l3-2.2 3 2.2M22.4 22.2l3-2.2 3 2.2" />
      </svg>
      SkeinMQ
    </a>
  );
}

function ThemeSwitch() {
  const [theme, setTheme] = useState<Theme>(storedTheme());
  return (
    <label class="theme">
      <span>Theme</span>
      <select
        value={theme}
        onChange={(event) => {
          const chosen = event.currentTarget.value as Theme;
          chooseTheme(chosen);
          setTheme(chosen);
        }}
      >
        <option value="system">System</option>
        <option value="light">Light</option>
        <option value="dark">Dark</option>
      </select>
    </label>
  );
}

function Navigation({ route, caller, signOut }: { route: Route; caller: Caller | null; signOut: (() => void) | null }) {
  const [open, setOpen] = useState(false);
  useEffect(() => setOpen(false), [route.screen, route.id]);
  return (
    <div class={open ? "side side-open" : "side"}>
      <div class="side-head">
        <Brand />
        <button type="button" class="button menu-button" aria-expanded={open} aria-controls="menu" onClick={() => setOpen(!open)}>
          Menu
        </button>
      </div>
      <div id="menu" class="menu">
        <nav aria-label="Screens">
          <ul>
            {screensOf(caller).map(([screen, name]) => (
              <li key={screen}>
                <a href={hashOf(screen)} aria-current={route.screen === screen ? "page" : undefined}><Icon name={screen} />{name}</a>
              </li>
            ))}
          </ul>
        </nav>
        <div class="side-foot">
          <ThemeSwitch />
          {signOut && (
            <div class="caller">
              <span class="clip" title={caller?.name}>{caller && `Role ${caller.role}`}</span>
              <button type="button" class="button button-small" onClick={signOut}>Sign out</button>
            </div>
          )}
        </div>
      </div>
    </div>
  );
}

function Screen({ route, history, error }: { route: Route; history: History; error: unknown }) {
  const nodes = history.overview?.nodes.map((node) => node.node) ?? [];
  switch (route.screen) {
    case "clients":
      return route.id ? <ClientScreen key={route.id} id={route.id} /> : <ClientsScreen route={route} nodes={nodes} />;
    case "subscriptions":
      return <SubscriptionsScreen route={route} />;
    case "live":
      return <LiveScreen route={route} />;
    case "trace":
      return route.id ? <TraceScreen key={route.id} id={route.id} /> : <TracesScreen route={route} />;
    case "users":
      return route.id ? <UserScreen key={route.id} name={route.id} /> : <UsersScreen route={route} />;
    case "roles":
      return <RolesScreen />;
    case "bans":
      return <BansScreen route={route} />;
    case "slow":
      return <SlowScreen />;
    case "events":
      return <EventsScreen route={route} />;
    case "retained":
      return <RetainedScreen route={route} />;
    case "topics":
      return <TopicsScreen overview={history.overview} />;
    case "explain":
      return <ExplainScreen key={JSON.stringify(route.query)} route={route} />;
    case "partitions":
      return <PartitionsScreen />;
    case "connectors":
      return route.id ? <ConnectorScreen name={route.id} /> : <ConnectorsScreen />;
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
      <Empty>The token {caller.name} has the role {caller.role}, which does not allow this screen.</Empty>
    </>
  );
}

// Says when the figures are old; quiet while all is well.
function Stale({ error }: { error: unknown }) {
  return (
    <div class={error ? "stale stale-on" : "stale"} role="status">
      {error ? "The node does not answer. What is shown is old." : ""}
    </div>
  );
}

// The overview is asked for all the time, whatever the screen.
function useHistory(allowed: boolean): { history: History; error: unknown } {
  const [history, setHistory] = useState<History>(NO_HISTORY);
  const answered = useRef(-Infinity);
  const { data, error } = usePoll(`overview ${allowed}`, async (signal) => {
    if (!allowed) return null;
    // When the page opens, or comes back from the background, the nodes know what it has missed.
    const missed = performance.now() - answered.current > GAP_MS;
    const overview = await ask<Overview>("overview", { signal, parameters: { history: missed || null } });
    answered.current = performance.now();
    return overview;
  });
  useEffect(() => {
    if (data) setHistory((old) => remember(old, data));
  }, [data]);
  return { history, error };
}

function Board({ route: asked, signOut }: { route: Route; signOut: (() => void) | null }) {
  const { data: caller, error: noCaller } = usePoll("whoami", (signal) => ask<Caller>("whoami", { signal }), 5_000);
  const { history, error } = useHistory(allows(caller, "GET overview"));
  // A token that manages only users begins with those.
  const route = asked.screen === "overview" ? { ...asked, screen: screensOf(caller)[0]?.[0] ?? "overview" } : asked;
  const needs = SCREENS.find(([screen]) => screen === route.screen)?.[2] ?? "GET overview";
  const main = useRef<HTMLElement>(null);
  const place = `${route.screen} ${route.id ?? ""}`;
  const first = useRef(true);
  useEffect(() => {
    const name = SCREENS.find(([screen]) => screen === route.screen)?.[1] ?? "Overview";
    document.title = `${route.id ?? name} · SkeinMQ`;
    // A new screen is read from its beginning; when the page is opened, the focus stays where the browser puts it.
    if (!first.current) main.current?.querySelector<HTMLElement>("#title")?.focus();
    first.current = false;
  }, [place]);
  return (
    <div class="layout">
      <Navigation route={route} caller={caller} signOut={signOut} />
      <main id="main" ref={main} tabIndex={-1}>
        <Stale error={history.overview ? error : null} />
        <CallerContext.Provider value={caller}>
          {!caller && (noCaller ? <Problem error={noCaller} /> : <Loading />)}
          {caller && (allows(caller, needs) ? <Screen route={route} history={history} error={error} /> : <Forbidden caller={caller} />)}
        </CallerContext.Provider>
      </main>
    </div>
  );
}

function App() {
  const route = useRoute();
  const [wanted, setWanted] = useState<string | null>(null); // a token is; why the last one was not right
  const [signedIn, setSignedIn] = useState(token() !== "");
  useEffect(() => onUnauthorized(setWanted), []);
  const signIn = (value: string) => {
    setToken(value);
    setSignedIn(true);
    setWanted(null);
  };
  const signOut = () => {
    setToken("");
    setSignedIn(false);
    setWanted("");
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
  render(<App />, root);
}
