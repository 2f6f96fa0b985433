// Options whose value is a number of seconds.
//
// Purpose: they also take a duration with units, such as 5m, 1h30m or 2d. Pass the results to
// CLI::Option::transform(). Thread: pure.
#pragma once

namespace CLI {
class Validator;
}

namespace skein::ctl {

// Replaces a duration of whole seconds with their number. Any other text stays as it is.
CLI::Validator AsSeconds();
// Also refuses a value outside the bounds.
CLI::Validator AsSeconds(int least, int most);

}  // namespace skein::ctl
