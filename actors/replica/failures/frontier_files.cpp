#include "synod/actors/replica/failures/frontier_files.hpp"

#include "synod/actors/role/diagnostics/error_text.hpp"
#include "synod/actors/role/disk_errors.hpp"
#include "synod/actors/role/records/durable_message.hpp"
#include "synod/actors/role/records/overwritten_file.hpp"

namespace synod {

namespace {

constexpr const char* abstentions_file = "promises";
constexpr const char* note_file = "note";

} // namespace

/// Returns zeros if the file is unreadable.
frontier_files::note_block frontier_files::read_block(disk& files, const std::filesystem::path& path) {
  note_block found;
  auto file = files.open(path);
  return !file || (*file)->read(0, std::as_writable_bytes(std::span{&found, 1})) ? note_block{} : found;
}

caf::expected<abstentions> frontier_files::read_abstentions(disk& files, const std::filesystem::path& data_directory,
                                                            node_id owner) {
  auto directory = data_directory / directory_name;
  auto entries = files.list(data_directory);
  if (entries && !std::ranges::contains(*entries, directory_name))
    return abstentions{};
  auto names = entries ? files.list(directory) : entries;
  if (!names)
    return names.error();
  if (!std::ranges::contains(*names, abstentions_file)) { // The note is created second.
    if (std::ranges::contains(*names, note_file))
      return invalid_input((directory / abstentions_file).string() + ": is missing");
    return abstentions{};
  }
  auto stored = read_message<schema::Abstentions>(files, directory / abstentions_file);
  if (!stored)
    return stored.error();
  if ((*stored)->getNode() != owner)
    return invalid_input((directory / abstentions_file).string() + ": belongs to another node");
  return abstentions{**stored};
}

// A killed process may have left unsynced writes, so this function writes again what it relies on.
caf::expected<frontier_files::contents> frontier_files::open(disk& files, shared_pages* pages,
                                                             const std::filesystem::path& data_directory, node_id owner,
                                                             uint64_t program_id) {
  frontier_files own{files, pages, data_directory / directory_name, owner};
  if (auto failure = files.make_directory(own.directory_))
    return failure;
  auto names = files.list(own.directory_);
  auto abstained = names ? read_abstentions(files, data_directory, owner) : names.error();
  if (!abstained)
    return abstained.error();
  auto is_new = !std::ranges::contains(*names, abstentions_file);
  auto failure = is_new || abstained->reaches(1) ? own.store(*abstained) : caf::error{};
  if (!failure)
    failure = own.open_note();
  if (failure)
    return failure;
  auto [stored_note, old] = read_block(files, own.directory_ / note_file);
  auto old_page = pages && old.token != 0 ? pages->find(old.token) : nullptr;
  auto derived = old_page ? operation_tracker::note_in(*old_page, owner) : std::nullopt;
  contents found{.abstained = std::move(*abstained), .note = derived.value_or(frontier_note::decode(stored_note, owner))};
  found.has_stored_note = found.note != frontier_note{};
  auto words = found.has_stored_note ? found.note.encode(owner) : frontier_note::words{};
  if (auto& earlier = found.note.interrupted;
      earlier && (!earlier->concerns_replica() || (old.program_id != 0 && old.program_id != program_id)))
    earlier.reset();
  if (is_new) // Release 1.0 may have used the data directory, but has finished no operation that can fail in place.
    found.note.frontier = operation_id{1};
  own.page_ = {0, pages ? pages->boot_id() : 0, old.place, program_id};
  if (old.token != 0 && old.boot_id != 0 && old.boot_id == own.page_.boot_id && !pages->exists(old.token)) {
    found.why_no_page = "that of the previous process was deleted, although the host has not restarted";
    ++own.page_.place;
  }
  own.create_page(found);
  if (auto problem = own.write_note(words)) {
    if (own.page_.token != 0) // If its token is visible, so is its note.
      pages->remove(own.page_.token);
    return problem;
  }
  if (derived)
    pages->remove(old.token);
  found.files = std::move(own);
  return found;
}

void frontier_files::create_page(contents& into) {
  auto created = pages_ ? pages_->create(page_.place) : shared_pages::named_page{};
  if (!created)
    into.why_no_page = text_of(created.error());
  if (!created || !created->page)
    return;
  operation_tracker::fill(*created->page, owner_, into.note);
  into.page = created->page;
  page_.token = created->token;
}

// With the token in the file, the next process would report the page as lost. That process also returns to the first place,
// because the operator may have repaired it.
void frontier_files::remove_page() const {
  auto stored = read_block(*files_, directory_ / note_file);
  stored.page.place = 0;
  if (page_.token != 0 && std::exchange(stored.page.token, 0) == page_.token && !write_block(stored))
    pages_->remove(page_.token);
}

caf::error frontier_files::create(disk& files, const std::filesystem::path& data_directory, node_id owner,
                                  const operation_id& frontier) {
  auto opened = open(files, nullptr, data_directory, owner);
  return opened ? opened->files->write_note(frontier_note{frontier}.encode(owner)) : opened.error();
}

frontier_note frontier_files::read_note(disk& files, const std::filesystem::path& data_directory, node_id owner) {
  return frontier_note::decode(read_block(files, data_directory / directory_name / note_file).note, owner);
}

caf::error frontier_files::open_note() {
  auto path = directory_ / note_file;
  auto opened = files_->open(path);
  if (!opened && !is_missing_file(opened.error()))
    return opened.error();
  if (const std::vector<std::byte> block(disk::block_bytes); !opened || (*opened)->size() != block.size()) {
    if (auto failure = create_for_overwrites(*files_, path, block, block.size()))
      return failure;
    opened = files_->open(path);
  }
  if (!opened)
    return opened.error();
  note_ = std::move(*opened);
  return caf::none;
}

caf::error frontier_files::store(const abstentions& all) const {
  return write_in_place(*files_, directory_ / abstentions_file, all.to_message(owner_).content());
}

caf::error frontier_files::write_note(const frontier_note::words& note) const {
  return write_block({note, page_});
}

// A whole block needs no read, so it also replaces an unreadable one.
caf::error frontier_files::write_block(const note_block& start) const {
  static constexpr std::array<std::byte, disk::block_bytes - sizeof(note_block)> padding{};
  const std::span<const std::byte> parts[] = {std::as_bytes(std::span{&start, 1}), padding};
  auto failure = note_->write(0, parts);
  return failure ? failure : note_->sync();
}

} // namespace synod
