// The web UI that shows a cluster in a browser. Link `synod::web_ui`.
#pragma once

#include "synod/messages/cpp_standard.hpp"

#include "synod/apps/web_ui/with_web_ui.hpp"
#include "synod/synod.hpp"
