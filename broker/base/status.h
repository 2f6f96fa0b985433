// Passing an absl::Status up to the caller.
//
// Purpose: the usual two macros, which Abseil's releases do not have. Both return from the
// enclosing function, whose result is an absl::Status or absl::StatusOr.
#pragma once

#include <utility>

#include "absl/status/statusor.h"

#define RETURN_IF_ERROR(expression)                                         \
  do {                                                                      \
    if (absl::Status returned_status = (expression); !returned_status.ok()) \
      return returned_status;                                               \
  } while (false)

// `target` is a declaration or a variable. The macro is several statements, so it needs braces
// below an `if` or a loop.
#define ASSIGN_OR_RETURN(target, expression) \
  SKEIN_ASSIGN_THROUGH(SKEIN_NUMBERED(__LINE__), target, expression)

#define SKEIN_NUMBERED(line) SKEIN_RESULT_OF(line)
#define SKEIN_RESULT_OF(line) result_of_line_##line
// NOLINTBEGIN(bugprone-macro-parentheses): a declaration cannot stand in parentheses
#define SKEIN_ASSIGN_THROUGH(result, target, expression) \
  auto result = (expression);                            \
  if (!result.ok()) return result.status();              \
  target = *std::move(result)
// NOLINTEND(bugprone-macro-parentheses)
