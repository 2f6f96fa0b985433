// Declared rows as columns for people.
//
// Purpose: one way to print every list. Thread: pure. What a terminal would act on is escaped
// (terminal_text.h), for client ids and topics are other people's.
#pragma once

#include <functional>
#include <iosfwd>
#include <string>
#include <utility>
#include <vector>

#include "broker/admin/operations/codec.h"

namespace skein::ctl {

using TextRow = std::vector<std::string>;

// Columns as wide as what is in them; the last one as it is.
void PrintRows(const std::vector<TextRow>& rows, std::ostream& out);

// Returns "-" for null and what is unknown, "yes" or "no" for a bool, and lists and objects as
// JSON.
std::string CellOf(const ops::Any& value);
template <class T>
std::string CellOf(const T& value) {
  return CellOf(ops::ToAny(value));
}

template <class Row>
struct Column {
  // get: a member of Row, or a function of it that returns the type of a field.
  Column(std::string heading, auto get)
      : title(std::move(heading)),
        cell([get](const Row& row) { return CellOf(std::invoke(get, row)); }) {}

  std::string title;
  std::function<std::string(const Row& row)> cell;
};
template <class Row>
using Columns = std::vector<Column<Row>>;

template <class Row>
void PrintTable(const std::vector<Row>& rows, const std::type_identity_t<Columns<Row>>& columns,
                std::ostream& out) {
  std::vector<TextRow> texts(rows.size() + 1);
  for (const Column<Row>& column : columns) {
    texts[0].push_back(column.title);
    for (size_t i = 0; i < rows.size(); ++i)
      texts[i + 1].push_back(column.cell(rows[i]));
  }
  PrintRows(texts, out);
}

// A row for each field, sorted by name. Objects and lists are left out.
std::vector<TextRow> FieldRows(const ops::Any& object);
template <class T>
void PrintFieldsOf(const T& object, std::ostream& out) {
  PrintRows(FieldRows(ops::ToAny(object)), out);
}

}  // namespace skein::ctl
