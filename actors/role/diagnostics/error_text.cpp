#include "synod/actors/role/diagnostics/error_text.hpp"

#include <caf/all.hpp>

#include <algorithm>
#include <system_error>

namespace synod {

namespace {

/// Returns CAF's name for the error code, with spaces instead of underscores.
std::string name_of(const caf::error& problem) {
  std::string name;
  if (problem.category() == caf::error{caf::sec::runtime_error}.category())
    name = to_string(static_cast<caf::sec>(problem.code()));
  else if (problem.category() == caf::error{caf::exit_reason::kill}.category())
    name = to_string(static_cast<caf::exit_reason>(problem.code()));
  else
    name = "error " + std::to_string(problem.code());
  std::replace(name.begin(), name.end(), '_', ' ');
  return name;
}

} // namespace

caf::error invalid_input(std::string text) {
  return caf::make_error(caf::sec::invalid_argument, std::move(text));
}

caf::error runtime_failure(std::string text) {
  return caf::make_error(caf::sec::runtime_error, std::move(text));
}

caf::error with_context(const std::string& context, const caf::error& cause) {
  return {cause.code(), cause.category(), caf::make_message(context + ": " + text_of(cause))};
}

std::string text_of(const caf::error& problem) {
  if (!problem)
    return "no error";
  std::string text;
  auto& context = problem.context();
  if (context.size() > 0 && context.match_element<std::string>(0)) // Further elements are not meant for users.
    text = context.get_as<std::string>(0);
  return text.empty() ? name_of(problem) : text;
}

std::string text_of(const std::exception_ptr& thrown) {
  try {
    std::rethrow_exception(thrown);
  } catch (const std::bad_alloc&) {
    return "out of memory";
  } catch (const std::system_error& failure) {
    if (failure.code() != std::errc::resource_unavailable_try_again)
      return failure.what();
    return std::string{"cannot create a thread: "} + failure.what()
           + "; check the limits on processes (ulimit -u, TasksMax of a service) and on memory (ulimit -v)";
  } catch (const std::exception& failure) {
    return failure.what();
  } catch (...) {
    return "unknown exception";
  }
}

} // namespace synod
