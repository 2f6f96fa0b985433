// Text of clients and servers, made safe to print.
//
// Purpose: a terminal acts on C0 and C1 controls, and reorders a line at direction controls, so a
// client id could hide or forge output. Thread: pure.
#pragma once

#include <string>
#include <string_view>

namespace skein::ctl {

// ASCII controls and bytes that are no UTF-8 become \xNN, the other controls \uNNNN.
std::string EscapeControls(std::string_view text);
// The same, but line feeds and tabs stay.
std::string EscapeControlsInLines(std::string_view text);
// Takes valid JSON and returns the same value, with \uNNNN for the controls that JSON allows in
// strings.
std::string EscapeControlsInJson(std::string_view json);

}  // namespace skein::ctl
