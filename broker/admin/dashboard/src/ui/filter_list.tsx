// The fields of a list of topic filters. A filter may contain a comma or a space, so each has its own field.
import { Field } from "./parts";

interface Props {
  id: string;
  label: string;
  filters: string[]; // with the empty fields, which the form leaves out when it saves
  optional?: boolean;
  add?: string; // on the button
  onInput: (filters: string[]) => void;
}

export function FilterList({ id, label, filters, optional, add = "Add a filter", onInput }: Props) {
  const required = !optional && filters.every((filter) => filter === "");
  return (
    <div class="filter-list">
      {filters.map((filter, index) => (
        <Field
          key={index} id={`${id}-${index}`} label={index === 0 ? label : `${label} (${index + 1})`} value={filter} mono
          required={required && index === 0} placeholder={filters.length > 1 ? "empty: left out" : ""}
          onInput={(value) => onInput(filters.map((each, at) => (at === index ? value : each)))}
        />
      ))}
      <button type="button" class="button button-small" onClick={() => onInput([...filters, ""])}>{add}</button>
    </div>
  );
}
