// The menu: the screens that the token may use, grouped by task.
import { useEffect, useState } from "preact/hooks";
import type { Caller } from "../lib/api_types";
import { allows } from "../lib/caller";
import type { ApiRequest } from "../lib/requests";
import { hashOf, type Route } from "../lib/route";
import { chooseTheme, storedTheme, type Theme } from "../lib/theme";
import { Icon } from "./icons";

// Address, name, and the request without which the screen is not offered.
type Entry = [screen: string, name: string, needs: ApiRequest];

const GROUPS: Record<string, Entry[]> = {
  "": [
    ["overview", "Overview", "GET overview"],
  ],
  Devices: [
    ["clients", "Clients", "GET clients"],
    ["problems", "Problems", "GET problems"],
    ["subscriptions", "Subscriptions", "GET subscriptions"],
    ["events", "Events", "GET events"],
  ],
  Messages: [
    ["live", "Live topics", "GET retained"],
    ["retained", "Retained", "GET retained"],
    ["streams", "Streams", "GET streams"],
    ["pending", "Pending", "GET pending"],
    ["rules", "Rules", "GET connectors"],
    ["queues", "Work queues", "GET queues"],
    ["topics", "Try topics", "GET overview"],
    ["explain", "Explain", "GET explain"],
    ["trace", "Trace", "GET traces"],
  ],
  Access: [
    ["users", "Users", "GET users"],
    ["roles", "Roles", "GET roles"],
    ["tenants", "Tenants", "GET tenants"],
    ["bans", "Bans", "GET bans"],
  ],
  System: [
    ["connectors", "Connectors", "GET connectors"],
    ["partitions", "Partitions", "GET copies"],
    ["config", "Configuration", "GET config"],
  ],
};

// Rules and Connectors link to the last three, because a longer menu would not fit a laptop's screen.
export const SCREENS = Object.values(GROUPS).flat()
  .concat([["sql", "Try SQL", "POST rules/try"], ["definitions", "Definitions", "GET definitions"]])
  .concat([["checks", "Checks", "GET definitions"]]);

// A tenant's token reads streams on its devices' pages, and watches no live messages.
const OF_OPERATORS = ["live", "streams"];

export function screensOf(caller: Caller | null, entries = SCREENS): Entry[] {
  const allowed = entries.filter(([, , needs]) => allows(caller, needs));
  if (!caller?.tenant) return allowed;
  return allowed.filter(([screen]) => !OF_OPERATORS.includes(screen))
    .map(([screen, name, needs]) => [screen, screen === "tenants" ? "Quotas" : name, needs]);
}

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

function Group({ title, entries, current }: { title: string; entries: Entry[]; current: string }) {
  if (entries.length === 0) return null;
  return (
    <>
      {title && <p class="menu-group" aria-hidden="true">{title}</p>}
      <ul aria-label={title || undefined}>
        {entries.map(([screen, name]) => (
          <li key={screen}>
            <a href={hashOf(screen)} aria-current={current === screen ? "page" : undefined}><Icon name={screen} />{name}</a>
          </li>
        ))}
      </ul>
    </>
  );
}

export function Navigation({ route, caller, signOut }: { route: Route; caller: Caller | null; signOut: (() => void) | null }) {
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
          {Object.entries(GROUPS).map(([title, entries]) => (
            <Group key={title} title={title} entries={screensOf(caller, entries)} current={route.screen} />
          ))}
        </nav>
        <div class="side-foot">
          <ThemeSwitch />
          {signOut && (
            <div class="caller">
              <span class="clip" title={caller?.name}>{caller && (caller.tenant ?? `Role ${caller.role}`)}</span>
              <button type="button" class="button button-small" onClick={signOut}>Sign out</button>
            </div>
          )}
        </div>
      </div>
    </div>
  );
}
