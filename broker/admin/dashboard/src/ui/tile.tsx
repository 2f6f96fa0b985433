// One figure with its recent course.
import { Spark } from "./chart";

export function Tile({ name, value, unit, values, times, tone }: {
  name: string; value: string; unit?: string; values: (number | null)[]; times: number[]; tone?: 1 | 2 | 3 | 4;
}) {
  return (
    <div class="tile panel">
      <span class="tile-name">{name}</span>
      <span class="tile-value">{value}{unit && <small> {unit}</small>}</span>
      <Spark values={values} times={times} tone={tone} />
    </div>
  );
}
