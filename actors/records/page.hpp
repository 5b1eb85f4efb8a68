// The page that shows a recording. Its files are in page/.
#pragma once

#include <string>
#include <string_view>

namespace synod::records {

/// Returns one HTML file that contains the page and `recording`, which is a result of `recorder::to_json`. The file loads nothing
/// from the network.
std::string self_contained_page(std::string_view recording);

} // namespace synod::records
