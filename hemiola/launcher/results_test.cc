// Files travel from a Workspace, or from a malicious sender, through a transfer to Results.
#include "hemiola/launcher/results.h"

#include <gtest/gtest.h>

#include <climits>

#include "hemiola/agent/workspace.h"
#include "hemiola/control/launcher_files.h"
#include "hemiola/core/random.h"
#include "hemiola/unstable/io/publish.h"
#include "hemiola/unstable/io/safetensors.h"
#include "hemiola/unstable/io/temp_folder.h"
#include "hemiola/unstable/io/untrusted.h"

namespace hemiola::fleet {
namespace {

namespace fs = std::filesystem;

// The working directory is that of the machine.
class Uploads : public testing::Test {
 protected:
  Uploads() {
    fs::create_directory(run_);
    fs::current_path(machine_.path(""));
    workspace_.emplace(welcome_, 1);
  }
  ~Uploads() override { fs::current_path(directory_); }

  static void write(const fs::path& path, const std::string& text) {
    fs::create_directories(path.parent_path());
    publish_file(path, text);
  }

  static Manifest manifest_of(uint32_t number, uint32_t progress, const StoredFile& shard) {
    return {.tables = {{.name = "t", .rows = 1, .columns = 1, .shards = {{shard, 1}}}},
            .sequence = number,
            .clock = progress};
  }

  // Number 0 is the model. Returns the folder.
  std::string save(uint32_t number, uint32_t progress, const std::string& rows = "rows") {
    const std::string folder =
        workspace_->path() + (number == 0 ? "/model" : "/checkpoints/" + checkpoint_name(number));
    const uint32_t checksum = crc32(std::as_bytes(std::span(rows)));
    Manifest manifest = manifest_of(number, progress, {"t.0.safetensors", rows.size(), checksum});
    manifest.tables[0].names = {"names.t.txt", rows.size(), checksum};
    for (const StoredFile& file : manifest.files()) write(folder + "/" + file.name, rows);
    write(folder + "/manifest.json", to_json(manifest));
    return folder;
  }

  // Passes at most that many messages over a channel, and then the launcher restarts.
  void upload(uint64_t messages = 100) {
    IncomingFiles incoming(choose_);
    workspace_->on_new_channel();
    for (now_ = now_ + seconds(10); messages > 0; --messages) {
      const auto message = workspace_->next_message(now_);
      if (!message) return;
      const auto* offer = std::get_if<Offer>(&*message);
      const auto answer = offer ? incoming.on(*offer) : incoming.on(std::get<Chunk>(*message));
      if (answer && !answer->error.empty()) last_error_ = answer->error;
      if (answer) workspace_->on(*answer, now_);
    }
  }

  static void transfer(OutgoingFiles files, const IncomingFiles::Choose& choose) {
    IncomingFiles incoming(choose);
    auto answer = incoming.on(files.offer());
    while (!answer || !files.on_answer(*answer))
      answer = incoming.on(std::get<Chunk>(files.next_message().value()));
    EXPECT_EQ(answer->error, "");
  }

  Answer send(const Offer& offer, const std::string& bytes = "x") {
    IncomingFiles incoming(choose_);
    const Answer answer = incoming.on(offer).value();
    return answer.wants_chunks ? incoming.on(Chunk{bytes}).value() : answer;
  }

  // With the progress of each.
  using Checkpoints = std::map<uint32_t, uint32_t>;
  Checkpoints checkpoints() const {
    Checkpoints found;
    for (const auto& [path, number] : checkpoints_in(run_ + "/checkpoints")) {
      EXPECT_EQ(read_manifest(path).sequence, number);
      found[number] = read_manifest(path).clock;
    }
    return found;
  }

  std::map<std::string, std::string> launchers_disk() const {
    std::map<std::string, std::string> files;
    for (const auto& entry : fs::recursive_directory_iterator(launcher_.path("")))
      files[entry.path()] = read_regular_file(entry.path());
    return files;
  }

  const fs::path directory_ = fs::current_path();
  const test::TempFolder launcher_, machine_;
  const std::string run_ = launcher_.path("run");
  Welcome welcome_{"0a1b2c3d", run_, "", "mark"};
  Results results_{
      {}, {.run_folder = run_}, [](const Manifest& m) { return std::array<uint64_t, 4>{m.clock}; }};
  Role role_ = Role::leader;
  const IncomingFiles::Choose choose_ = [this](const Offer& offer) {
    return results_.place_for(offer, role_, false);
  };
  std::optional<Workspace> workspace_;
  Instant now_;
  std::string last_error_;  // of upload()
};

TEST_F(Uploads, A_model_arrives_whole_or_not_at_all_wherever_the_channel_breaks) {
  for (const size_t bytes : {150'000, 0, 65'536}) {
    const auto before = launchers_disk();
    const std::string rows(bytes, static_cast<char>(mix(bytes))), model = save(0, 0, rows);
    workspace_->on_process_end(true);
    for (uint64_t messages = 1; launchers_disk() == before; ++messages) {
      ASSERT_TRUE(workspace_->is_uploading() && messages < 100);
      upload(messages);
    }
    EXPECT_EQ(hash_of_manifest_in(run_ + "/model"), hash_of_manifest_in(model));
    EXPECT_TRUE(launcher_.read("run/model/t.0.safetensors") == rows &&
                launcher_.read("run/model/names.t.txt") == rows);
    upload();
    EXPECT_FALSE(workspace_->is_uploading());
  }
  EXPECT_FALSE(workspace_->next_message(now_ + seconds(10)));
}

TEST_F(Uploads, A_transfer_continues_over_channels_that_break_with_messages_in_flight) {
  Random random(1);
  std::string rows;
  while (rows.size() < 1'000'000) rows += std::to_string(random.below(1000));
  save(1, 10, rows);
  IncomingFiles incoming(choose_);
  size_t received = 0;
  for (int channels = 0; channels < 1000 && checkpoints().empty(); ++channels) {
    workspace_->on_new_channel();
    for (int left = 3; left > 0; --left) {
      const auto message = workspace_->next_message(now_);
      if (!message || random.chance(0.2)) break;
      const auto* chunk = std::get_if<Chunk>(&*message);
      received += chunk ? chunk->bytes.size() : 0;
      const auto answer = chunk ? incoming.on(*chunk) : incoming.on(std::get<Offer>(*message));
      if (answer && random.chance(0.8)) workspace_->on(*answer, now_);
    }
  }
  EXPECT_TRUE(launcher_.read("run/checkpoints/ckpt-000001/t.0.safetensors") == rows);
  EXPECT_EQ(received, 2 * rows.size());
}

TEST_F(Uploads, A_checkpoint_is_late_from_its_appearance_until_its_arrival) {
  const auto delay_a_minute_later = [this] {
    return workspace_->checkpoint_delay(now_ = now_ + seconds(60)).seconds();
  };
  EXPECT_EQ(delay_a_minute_later(), 0);
  save(1, 10);
  EXPECT_EQ(delay_a_minute_later(), 0);
  EXPECT_DOUBLE_EQ(delay_a_minute_later(), 60);
  upload();
  EXPECT_EQ(delay_a_minute_later() + delay_a_minute_later(), 0);
}

TEST_F(Uploads, A_checkpoint_that_arrives_late_keeps_its_age) {
  fs::last_write_time(save(1, 1) + "/manifest.json",
                      std::chrono::file_clock::now() - std::chrono::hours(1));
  upload();
  EXPECT_GE(results_.age_of_checkpoint(), 3599);
  EXPECT_LT(results_.age_of_checkpoint(), 2 * 3600);
}

TEST_F(Uploads, The_checkpoint_that_is_furthest_in_training_wins_whatever_its_number_and_sender) {
  role_ = Role::other;
  const auto after = [this](uint32_t number, uint32_t progress) {
    auto files = OutgoingFiles::folder(save(number, progress), "checkpoints");
    fs::remove_all(workspace_->path() + "/checkpoints");  // the transfer outlasts this
    transfer(std::move(files), choose_);
    return checkpoints();
  };
  EXPECT_EQ(after(5, 50), (Checkpoints{{5, 50}}));
  EXPECT_EQ(after(9, 40), (Checkpoints{{5, 50}}));
  EXPECT_EQ(after(2, 60), (Checkpoints{{5, 50}, {6, 60}}));
  EXPECT_EQ(after(2, 60), (Checkpoints{{5, 50}, {6, 60}}));

  IncomingFiles overtaken(choose_);
  ASSERT_TRUE(
      overtaken.on(Offer{1, "checkpoints", {{"a", 1}}, to_json(manifest_of(8, 65, {"a", 1}))})
          ->wants_chunks);
  after(7, 70);
  EXPECT_EQ(overtaken.on(Chunk{"x"}).value().error, "");
  EXPECT_EQ(checkpoints(), (Checkpoints{{6, 60}, {7, 70}}));
}

TEST_F(Uploads, A_damaged_checkpoint_or_model_displaces_nothing) {
  for (const uint32_t number : {0, 1, 2}) save(number, number), upload();
  const auto before = launchers_disk();
  for (const char* name : {"/t.0.safetensors", "/names.t.txt"}) {
    for (const char* damage : {"rowz", "row", ""}) {
      for (const uint32_t number : {0, 3}) write(save(number, 3) + name, damage);
      upload();
      EXPECT_EQ(launchers_disk(), before);
    }
  }
  write(save(3, 1) + "/names.t.txt", "");  // an outdated one is no loss
  transfer(OutgoingFiles::folder(workspace_->path() + "/checkpoints/ckpt-000003", "checkpoints"),
           choose_);
  save(4, 4);
  upload();
  EXPECT_EQ(checkpoints(), (Checkpoints{{2, 2}, {4, 4}}));
}

TEST_F(Uploads, An_earlier_leader_only_adds_files_and_other_machines_not_even_that) {
  const auto after = [this](Role role, const char* byte) {
    role_ = role;
    EXPECT_EQ(send({1, "files", {{"a", 1}}}, byte).error, "");
    return launcher_.read("run/files/a");
  };
  EXPECT_EQ(after(Role::other, "1"), "");
  EXPECT_EQ(after(Role::earlier_leader, "2"), "2");
  EXPECT_EQ(after(Role::leader, "3"), "3");
  EXPECT_EQ(after(Role::earlier_leader, "4"), "3");
}

// A name with `..` or the like cannot even be sent (io/file_name.h).
TEST_F(Uploads, A_malicious_leader_writes_neither_outside_the_run_nor_into_reserved_names) {
  write(launcher_.path("outside/a"), "precious");
  fs::create_directory(run_ + "/checkpoints");
  for (const char* link : {"/link", "/model", "/checkpoints/ckpt-000001"})
    fs::create_symlink(launcher_.path("outside"), run_ + link);
  fs::create_symlink(launcher_.path("outside/a"), run_ + "/a");
  const auto before = launchers_disk();

  std::vector<Offer> offers = {
      {1, "files"},
      {1, "", {{"b", 0}, {"lock", 1}}},
      {1, "checkpoints", {{"b", 1}}, to_json(manifest_of(2, 1, {"a", 1}))}};
  const auto add = [&](const std::string& folder, const std::string& name) {
    offers.push_back({1, folder, {{name, 1}}});
    for (const uint32_t number : {0, 1})
      offers.push_back({1, folder, {{name, 1}}, to_json(manifest_of(number, 1, {name, 1}))});
  };
  using Names = std::vector<std::string>;
  for (const auto& folder :
       Names{"link", "link/b", ".fleet", "model", "checkpoints", "checkpoints/ckpt-000002"})
    add(folder, "a");
  for (const char* name :
       {"lock", "launcher", "job.toml", "model", "checkpoints", ".fleet", "report.html"})
    add("", name);
  offers.push_back(
      {1, "checkpoints", {{"lock", 1}}, to_json(manifest_of(2, 1, {"../../lock", 1}))});
  for (Offer& offer : offers) {
    for (const bool removes : {false, true}) {
      offer.removes = removes;
      EXPECT_NE(send(offer).error, "") << "offer " << &offer - offers.data();
      ASSERT_EQ(launchers_disk(), before);
    }
  }
  EXPECT_NE(send({1, "", {{"b", 1}}}, "too long").error, "");
  EXPECT_EQ(launchers_disk(), before);

  send({1, "", {{"a", 1}}});  // replaces the link itself
  EXPECT_EQ(launcher_.read("run/a"), "x");
  EXPECT_EQ(launcher_.read("outside/a"), "precious");
  fs::create_symlink(launcher_.path("outside"), workspace_->path() + "/link");
  EXPECT_THROW(workspace_->place_for({1, "link", {{"a", 1}}}), Error);
}

TEST_F(Uploads, Only_the_leader_removes_a_file_and_never_one_of_the_model) {
  write(run_ + "/files/a", "");
  for (const Role role : {Role::other, Role::earlier_leader, Role::leader}) {
    role_ = role;
    transfer(OutgoingFiles::removal("files/a"), choose_);
    EXPECT_EQ(launcher_.has("run/files/a"), role != Role::leader);
  }
  Offer model = OutgoingFiles::folder(save(0, 0), "model").offer();
  upload();
  model.removes = true;
  send(model);
  EXPECT_TRUE(launcher_.has("run/model/t.0.safetensors"));
}

TEST_F(Uploads, A_failure_of_the_disk_is_retried_but_an_impossible_name_is_not) {
  write(run_ + "/folder/file", "");
  std::string deep = "a";
  while (deep.size() < PATH_MAX) deep += "/" + std::string(200, 'a');
  for (const Offer& offer : {Offer{1, "", {{"folder", 1}}}, Offer{1, "folder/file", {{"a", 1}}},
                             Offer{1, deep, {{"a", 1}}}}) {
    const Answer answer = send(offer);
    EXPECT_TRUE(!answer.error.empty() && !answer.may_retry) << offer.target().substr(0, 20);
  }
  write(run_ + "/checkpoints", "in the way");
  save(1, 10);
  upload();
  EXPECT_TRUE(workspace_->is_uploading());
  fs::remove(run_ + "/checkpoints");
  upload();
  EXPECT_EQ(checkpoints(), (Checkpoints{{1, 10}}));
}

TEST_F(Uploads, The_next_agent_of_a_machine_uploads_its_checkpoint_and_a_resume_sends_it_on) {
  save(1, 10);
  save(2, 20);
  EXPECT_EQ(workspace_.emplace(welcome_, 2).predecessor(), 1u);
  upload();
  EXPECT_EQ(checkpoints(), (Checkpoints{{2, 20}}));

  Workspace other(welcome_, 3);
  EXPECT_NE(other.path(), workspace_->path());
  for (auto& files :
       results_.files_to_resume({.path = run_ + "/checkpoints/ckpt-000002", .number = 2})) {
    transfer(std::move(files), [&](const Offer& offer) { return other.place_for(offer); });
  }
  EXPECT_EQ(read_manifest(other.path() + "/" + kResumedCheckpoint).clock, 20u);
}

TEST_F(Uploads, A_program_waits_for_its_files_which_leave_out_links_and_hidden_ones) {
  const std::string out = workspace_->path() + "/out";
  for (const char* name : {"/deep/weights", "/.draft"}) write(out + name, "1");
  fs::create_symlink(out + "/.draft", out + "/link");
  auto [program, agent] = net::socket_pair();
  workspace_->deliver(out, std::move(agent));
  char byte = 0;
  upload(1);
  EXPECT_EQ(::recv(program.get(), &byte, 1, 0), -1);
  upload();
  EXPECT_EQ(::recv(program.get(), &byte, 1, 0), 0);
  EXPECT_EQ(launcher_.read("run/out/deep/weights"), "1");
  EXPECT_EQ(names_in(run_ + "/out").size(), 1u);
}

TEST_F(Uploads, Delivered_files_stay_even_if_the_program_deletes_them_before_they_are_sent) {
  for (const std::string name : {"out/1", "out/2"}) {
    write(machine_.path(name), name);
    workspace_->deliver(machine_.path("out"), {});
    fs::remove(name);
    upload(1);
    upload();
  }
  workspace_->on_process_end(true);
  upload();
  for (const std::string name : {"out/1", "out/2"})
    EXPECT_EQ(launcher_.read("run/files/" + name), name);
}

TEST_F(Uploads, An_odd_name_arrives_as_it_is_except_for_control_characters) {
  for (const char* name : {"my 模型/-a (1).pt", "my 模型/Icon\r"}) write(machine_.path(name), "x");
  workspace_->deliver(machine_.path("my 模型"), {});
  upload();
  EXPECT_EQ(launcher_.read("run/files/my 模型/-a (1).pt"), "x");
  EXPECT_EQ(launcher_.read("run/files/my 模型/Icon?"), "x");
}

TEST_F(Uploads, A_folder_may_be_rotated_before_the_agent_reads_the_request_for_it) {
  const std::string folder = workspace_->path() + "/out/1";
  write(folder + "/weights", "x");
  workspace_->follow(folder, {});
  upload();
  fs::remove_all(folder);
  workspace_->follow(folder, {});
  workspace_->withdraw(folder);
  upload();
  EXPECT_EQ(last_error_, "");
  EXPECT_FALSE(is_there(run_ + "/out/1"));
}

TEST_F(Uploads, Rotated_checkpoints_keep_arriving_and_one_stays_however_slow_the_link) {
  const auto folder = [this](int n) { return workspace_->path() + "/out/" + std::to_string(n); };
  const auto rotate = [&](int n) {
    for (const char* name : {"/weights", "/optimizer"}) write(folder(n) + name, "x");
    workspace_->deliver(folder(n), {});
    fs::remove_all(folder(n - 1));
    workspace_->withdraw(folder(n - 1));
  };
  for (int n = 1; n <= 30; ++n) {
    rotate(n);
    upload(3);  // a checkpoint needs four messages
    int newest = 0;
    for (const std::string& name : names_in(run_ + "/out")) {
      if (names_in(run_ + "/out/" + name).size() == 2) newest = std::max(newest, std::stoi(name));
    }
    EXPECT_GE(newest, n - 5);
    EXPECT_LE(names_in(run_ + "/out").size(), 3u);
  }
  upload();
  EXPECT_EQ(names_in(run_ + "/out"), std::vector<std::string>{"30"});

  write(run_ + "/out/31", "in the way");
  rotate(31);
  upload();
  EXPECT_EQ(names_in(run_ + "/out/30").size(), 2u);
}

TEST_F(Uploads, What_the_launcher_sees_is_copied_only_from_another_working_directory) {
  LauncherFiles files(run_);
  files.save({});
  welcome_.working_directory = machine_.path("");
  welcome_.mark = files.mark();
  EXPECT_EQ(workspace_.emplace(welcome_, 2).path(), run_);
  save(1, 10);
  const auto before = launchers_disk();
  workspace_->follow(machine_.write("weights", "1"), {});
  upload();
  workspace_->remove();
  EXPECT_EQ(launchers_disk(), before);

  welcome_.working_directory = launcher_.path("");
  workspace_.emplace(welcome_, 3).follow(machine_.write("weights", "2"), {});
  upload();
  EXPECT_EQ(launcher_.read("run/files/weights"), "2");
}

TEST_F(Uploads, A_delivered_file_is_copied_as_it_is_even_if_the_launcher_sees_it) {
  welcome_.working_directory = machine_.path("");
  workspace_.emplace(welcome_, 1);
  workspace_->deliver(machine_.write("weights", "1"), {});
  upload();
  machine_.write("weights", "");
  workspace_->on_process_end(true);
  upload();
  EXPECT_EQ(launcher_.read("run/files/weights"), "1");
}

TEST_F(Uploads, A_file_that_the_last_writer_has_written_here_is_not_outdated_by_a_late_upload) {
  const auto now = fs::file_time_type::clock::now();
  write(run_ + "/files/log", "of the earlier writer");
  fs::last_write_time(run_ + "/files/log", now + std::chrono::hours(1));
  write(machine_.path("log"), "of the last writer");
  fs::last_write_time("log", now - std::chrono::hours(1));
  results_.set_writer_is_here(true);
  EXPECT_NE(results_.find_outdated_file(), "");
  fs::last_write_time("log", fs::file_time_type::clock::now());
  results_.set_writer_is_here(true);
  EXPECT_EQ(results_.find_outdated_file(), "");
  results_.set_writer_is_here(false);
  EXPECT_NE(results_.find_outdated_file(), "");
}

TEST_F(Uploads, An_older_file_at_the_path_of_a_result_is_noticed_but_not_replaced) {
  write(run_ + "/files/out/model", "new");
  fs::last_write_time(run_ + "/files/out/model",
                      fs::file_time_type::clock::now() - std::chrono::minutes(1));
  EXPECT_EQ(results_.find_outdated_file(), "");
  const auto passes = [&](const char* content, int age) {
    write(machine_.path("out/model"), content);
    fs::last_write_time("out/model", fs::file_time_type::clock::now() - std::chrono::hours(age));
    return results_.find_outdated_file().empty();
  };
  EXPECT_TRUE(passes("new", 1));
  EXPECT_TRUE(passes("newer", 0));
  EXPECT_FALSE(passes("from before the clock was set back", -1));
  EXPECT_FALSE(passes("old", 1));
  EXPECT_EQ(machine_.read("out/model"), "old");
}

TEST_F(Uploads, A_stop_releases_a_program_only_if_all_its_files_are_kept_open) {
  for (const int files : {5, 600}) {
    for (int n = 0; n < files; ++n) machine_.write(std::to_string(n), "");
    auto [program, agent] = net::socket_pair();
    workspace_->deliver(machine_.path(""), std::move(agent));
    workspace_->release_askers();
    char byte = 0;
    EXPECT_EQ(::recv(program.get(), &byte, 1, 0), files == 5 ? 0 : -1);
  }
}

}  // namespace
}  // namespace hemiola::fleet
