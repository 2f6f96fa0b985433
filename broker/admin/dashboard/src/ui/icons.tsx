// Line icons of 20 by 20, drawn for this page.
const PATHS: Record<string, string> = {
  overview: "M3 16.5h14M5.5 13.5V9M10 13.5V4M14.5 13.5V7",
  clients:
    "M7.5 9.5a3 3 0 1 0 0-6 3 3 0 0 0 0 6ZM2.5 16.5c.4-3 2.3-4.6 5-4.6s4.6 1.6 5 4.6" +
    "M13 4.2a2.6 2.6 0 0 1 0 4.8M14.7 12.3c1.5.6 2.5 2 2.8 4.2",
  problems: "M10 3.5 17.5 16.5h-15ZM10 8.5v3.5M10 14.2v.1",
  subscriptions: "M4 11a5 5 0 0 1 5 5M4 5a11 11 0 0 1 11 11M4.5 15.5v.1",
  users: "M7 13.5a3.5 3.5 0 1 0 0-7 3.5 3.5 0 0 0 0 7ZM10.5 10h7M15 10v3M17.5 10v2",
  roles: "M10 3l6 2v4.5c0 3.5-2.3 6.2-6 7.5-3.7-1.3-6-4-6-7.5V5ZM7.5 10l2 2 3.2-3.7",
  tenants: "M2.5 16.5h15M4 16.5v-13h7v13M11 8.5h5v8M6.5 7h2M6.5 10.5h2",
  bans: "M10 17a7 7 0 1 0 0-14 7 7 0 0 0 0 14ZM5 5l10 10",
  live: "M3.5 4h6M6 4v11.5h3M6 9.7h3M11.5 9.7h5M11.5 15.5h5",
  trace: "M5 6.5a1.8 1.8 0 1 0 0-3.6 1.8 1.8 0 0 0 0 3.6ZM7 4.7h6a2.6 2.6 0 0 1 0 5.3H7a2.6 2.6 0 0 0 0 5.3h9M14 13l2.3 2.3L14 17.6",
  events: "M4 5h12M4 10h12M4 15h7",
  retained: "M5 3.5h10v13l-5-3.5-5 3.5Z",
  topics: "M3 10h3l2-5.5 4 11 2-5.5h3",
  explain: "M7.5 7.5a2.5 2.5 0 1 1 3.7 2.2c-.8.5-1.2 1-1.2 2M10 14.8v.1M10 17.5a7.5 7.5 0 1 0 0-15 7.5 7.5 0 0 0 0 15Z",
  queues: "M3 5v10M7 5v10M11 10h6M14 7l3 3-3 3",
  streams: "M3 5.5c2.3-2 4.7 2 7 0s4.7 2 7 0M3 10c2.3-2 4.7 2 7 0s4.7 2 7 0M3 14.5c2.3-2 4.7 2 7 0s4.7 2 7 0",
  pending: "M10 17a7 7 0 1 0 0-14 7 7 0 0 0 0 14ZM10 6v4l2.8 1.8",
  rules: "M3 4h14l-5.3 6.3v5l-3.4 1.7v-6.7Z",
  connectors: "M3 7h13M13 4l3 3-3 3M17 13H4M7 10l-3 3 3 3",
  partitions: "M3.5 3.5h5.5v5.5H3.5ZM11 3.5h5.5v5.5H11ZM3.5 11h5.5v5.5H3.5ZM11 11h5.5v5.5H11Z",
  config: "M3 6h8M15 6h2M3 14h2M9 14h8M13 8a2 2 0 1 0 0-4 2 2 0 0 0 0 4ZM7 16a2 2 0 1 0 0-4 2 2 0 0 0 0 4Z",
};

export function Icon({ name }: { name: string }) {
  return (
    <svg class="icon" viewBox="0 0 20 20" aria-hidden="true">
      <path d={PATHS[name]} fill="none" stroke="currentColor" stroke-width="1.6" stroke-linecap="round" stroke-linejoin="round" />
    </svg>
  );
}
