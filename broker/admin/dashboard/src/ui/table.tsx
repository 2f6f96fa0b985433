// A table from a list of columns, its pages, and the cells that several screens have.
import type { ComponentChildren } from "preact";
import { hashOf, selectedTenant } from "../lib/route";
import { tenantOfId, useTenant } from "../lib/tenant_scope";
import { queueOfSession, streamOfSession } from "../lib/work_queues";
import { Scroll } from "./parts";

export interface Column<T> {
  title: string;
  cell: (row: T) => ComponentChildren;
  head?: boolean; // it names the row
  number?: boolean;
  wide?: boolean; // left out on a phone
  class?: string; // of its cells
}

interface TableProps<T> {
  label: string;
  columns: Column<T>[];
  rows: T[];
  keyOf: (row: T) => string;
  cards?: boolean; // on a phone each row is a block, so that long texts need no scrolling
}

function classOf<T>(column: Column<T>, more?: string): string {
  return [column.number && "number", column.wide && "wide", more].filter(Boolean).join(" ");
}

function Cell<T>({ column, row }: { column: Column<T>; row: T }) {
  const content = column.cell(row) ?? "–";
  if (column.head) return <th scope="row" class={classOf(column, column.class)}>{content}</th>;
  return <td data-title={column.title} class={classOf(column, content === "–" ? "nothing" : column.class)}>{content}</td>;
}

export function Table<T>({ label, columns, rows, keyOf, cards }: TableProps<T>) {
  return (
    <Scroll label={label}>
      <table class={cards ? "cards" : undefined}>
        <thead>
          <tr>{columns.map((column) => <th key={column.title} scope="col" class={classOf(column)}>{column.title}</th>)}</tr>
        </thead>
        <tbody>
          {rows.map((row) => (
            <tr key={keyOf(row)}>
              {columns.map((column) => <Cell key={column.title} column={column} row={row} />)}
            </tr>
          ))}
        </tbody>
      </table>
    </Scroll>
  );
}

// cursors: see useCursors(). next: of the page that is shown.
export function Pages({ cursors, next, turn }: { cursors: string[]; next: string | null; turn: (cursors: string[]) => void }) {
  if (cursors.length === 0 && !next) return null;
  return (
    <nav class="row row-end" aria-label="Pages">
      <button type="button" class="button" disabled={cursors.length === 0} onClick={() => turn(cursors.slice(0, -1))}>Previous</button>
      <button type="button" class="button" disabled={!next} onClick={() => turn([...cursors, next ?? ""])}>Next</button>
    </nav>
  );
}

const UNBROKEN = 36; // a UUID

// A name stays on one line unless it is longer than that.
export function NameLink({ href, name }: { href: string; name: string }) {
  return <a class={name.length <= UNBROKEN ? "mono nowrap" : "mono long-name"} href={href}>{name}</a>;
}

// A rule or a connector publishes under the id of one of its sessions, such as $connector/alarms/dead.
export const publisherName = (id: string) => id.replace(/^\$connector\/([^/]+).*$/s, "connector $1");

// The session of a connector, a work queue or a stream leads to that screen.
// A link to a client outside the selected tenant leaves the tenant.
export function ClientLink({ id, publisher }: { id: string | null | undefined; publisher?: boolean }) {
  const tenant = useTenant();
  if (!id) return <>–</>;
  const stream = streamOfSession(id);
  if (stream) return <NameLink href={hashOf("streams", stream)} name={id} />;
  const queue = queueOfSession(id);
  if (queue) return <NameLink href={hashOf("queues", queue, tenant.ownGroup(queue) === queue ? { tenant: "" } : {})} name={id} />;
  const connector = id.match(/^\$connector\/([^/]+)/)?.[1];
  if (connector) return <NameLink href={hashOf("connectors", connector)} name={publisher ? publisherName(id) : id} />;
  return (
    <>
      <NameLink href={hashOf("clients", id, tenantOfId(id) === selectedTenant() ? {} : { tenant: "" })} name={tenant.ownId(id)} />
      <Below>{!tenant.hasId(id) && "outside the tenant"}</Below>
    </>
  );
}

// A second, quiet line of a cell.
export function Below({ children }: { children: ComponentChildren }) {
  return children ? <span class="below">{children}</span> : null;
}
