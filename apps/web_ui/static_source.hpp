// The files of the web UI, from static/. config/manual/start/web-ui.md describes them.
#pragma once

#include "synod/actors/http/web_ui_source.hpp"

namespace synod {

/// Serves the files that all kinds of the web UI share. A derived class adds the data.
class static_source : public http::web_ui_source {
public:
  std::optional<http::response> file(std::string_view path) const override;
};

/// Returns one HTML file that contains the web UI and `recording`, which is a result of `recorder::to_json`. `run` is a JSON
/// object with the run's scenario and seed. The file loads nothing from the network.
std::string self_contained_html(std::string_view recording, std::string_view run);

} // namespace synod
