// The nodes in a column: rings for their share of the partitions, links to the left of them, names to the right.
import type { Cluster, Member, Overview } from "../lib/api_types";

const WIDTH = 360;
const ROW = 92;
const RING = 30;
const X = 140; // of the rings
const NAME_X = X + RING + 16;

const yOf = (index: number) => (index + 0.5) * ROW;

// The further apart two nodes are, the wider their arc.
function arcOf({ from, to }: Link, many: number): string {
  const edge = X - RING;
  const bulge = (0.8 * edge * (to - from)) / Math.max(2, many - 1);
  return `M${edge} ${yOf(from)}A${bulge} ${((to - from) * ROW) / 2} 0 0 0 ${edge} ${yOf(to)}`;
}

function stateOf(member: Member, silent: string[]): string {
  if (silent.includes(member.node) && member.state === "active") return "silent";
  return member.state;
}

interface Link {
  from: number;
  to: number;
  up: boolean;
}

// The node that served the page knows each link of its own. Others only count theirs: who reaches all reaches each.
export function linksOf(members: Member[], overview: Overview): Link[] {
  const self = members.findIndex((member) => member.self);
  const reachesAll = members.map(({ node }) => overview.nodes.find((each) => each.node === node)?.linked === members.length - 1);
  const links: Link[] = [];
  members.forEach((member, to) => {
    for (let from = 0; from < to; from += 1) {
      const other = from === self ? member : to === self ? members[from] : null;
      if (other) links.push({ from, to, up: other.linked });
      else if (reachesAll[from] || reachesAll[to]) links.push({ from, to, up: true });
    }
  });
  return links;
}

export function ClusterMap({ cluster: { members, partitions }, overview }: { cluster: Cluster; overview: Overview }) {
  const silent = overview.silent_nodes;
  const around = 2 * Math.PI * RING;
  const width = Math.max(WIDTH, ...members.map((member) => NAME_X + 9 * member.node.length));
  const text = members
    .map((member) => `${member.node} is ${stateOf(member, silent)}, owns ${member.partitions} partitions` +
      (member.self ? "" : member.linked ? ", linked" : ", not linked"))
    .join("; ");
  return (
    <figure class="map panel">
      <figcaption><span class="chart-title">Cluster</span></figcaption>
      <svg viewBox={`0 0 ${width} ${members.length * ROW}`} role="img" aria-label={`Cluster map: ${text}`}>
        {linksOf(members, overview).map((link) => (
          <path key={`${link.from}-${link.to}`} class={link.up ? "peer" : "peer peer-down"} d={arcOf(link, members.length)} />
        ))}
        {members.map((member, index) => {
          const [x, y] = [X, yOf(index)];
          const state = stateOf(member, silent);
          const share = partitions ? member.partitions / partitions : 0;
          return (
            <g key={member.node} class={`map-node map-${state}`}>
              <circle class="map-back" cx={x} cy={y} r={RING} />
              <circle
                class="map-share" cx={x} cy={y} r={RING} transform={`rotate(-90 ${x} ${y})`}
                stroke-dasharray={`${share * around} ${around}`}
              />
              <text class="map-count" x={x} y={y + 5}>{member.partitions}</text>
              <text class="map-name" x={NAME_X} y={y - 3}>{member.node}</text>
              <text class="map-state" x={NAME_X} y={y + 14}>{state}{member.self ? ", this node" : ""}</text>
            </g>
          );
        })}
      </svg>
      <div class="chart-foot" aria-hidden="true">
        <span>rings: share of {partitions} partitions</span>
        <span>lines: links</span>
      </div>
    </figure>
  );
}
