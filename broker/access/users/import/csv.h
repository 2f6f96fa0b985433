// CSV as RFC 4180 has it, and as spreadsheets and people write it.
//
// Purpose: rows with their line numbers. Blanks around a cell without quotes are not part of it,
// ="007" is 007, and rows of empty cells are skipped. Thread: pure. The text has been through
// DecodeText(). Limits: kMostCells a row, kMostCellBytes a cell. Errors: Row::flaw.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace skein::users {

class CsvReader {
 public:
  static constexpr size_t kMostCells = 16'384;  // as a spreadsheet has
  static constexpr size_t kMostCellBytes = 65'535;

  // How a cell was written. kTrimmed: blanks around it were removed.
  enum class Form : uint8_t { kPlain, kTrimmed, kQuoted };

  struct Row {
    size_t line = 0;  // where it begins
    std::vector<std::string> cells;
    std::vector<Form> forms;     // of each cell
    const char* flaw = nullptr;  // null: none
  };

  CsvReader(std::string_view text, char separator) : rest_(text), separator_(separator) {}

  // Returns nullopt at the end of the text.
  std::optional<Row> Next();
  char separator() const { return separator_; }

 private:
  void SkipBlanks();
  void ReadCell(Row* row);
  void ReadQuoted(Row* row);

  std::string_view rest_;
  char separator_;
  size_t line_ = 1;
};

// Returns the text as a CSV cell, quoted if necessary.
std::string CsvCell(std::string_view text);

// True if a spreadsheet may take a part of this cell for a formula, whichever separator it expects.
bool MayBeFormula(std::string_view cell);

}  // namespace skein::users
