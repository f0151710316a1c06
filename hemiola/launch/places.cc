#include "hemiola/launch/places.h"

#include <fcntl.h>
#include <sys/file.h>
#include <sys/random.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <cstdlib>
#include <cstring>
#include <filesystem>
#include <system_error>

#include "hemiola/core/check.h"
#include "hemiola/core/text/failure_text.h"
#include "hemiola/io/file_store.h"
#include "hemiola/launch/secret.h"
#include "hemiola/net/address.h"
#include "hemiola/net/membership/etcd_store.h"
#include "hemiola/net/membership/membership_store.h"
#include "hemiola/net/socket.h"
#include "hemiola/train/run_options.h"

namespace hemiola {
namespace {

// Where node 0 listens on another machine: below the ports that systems assign themselves.
constexpr uint32_t kFirstPort = 20000;
constexpr uint32_t kPorts = 10000;

template <class T>
void draw(T* into, size_t size) {
  if (::getrandom(into, size, 0) == static_cast<ssize_t>(size)) return;
  throw Error("cannot draw a random number: " + errno_text(errno));
}

uint32_t random_port() {
  uint32_t number = 0;
  draw(&number, sizeof number);
  return kFirstPort + number % kPorts;
}

constexpr const char* kPrivate = "hemiola-";
constexpr const char* kAlive = "/launcher-is-alive";

// Removes folders of this user whose process is gone.
void remove_left_behind(const std::string& in) {
  for (const std::string& name : names_in(in)) {
    if (!name.starts_with(kPrivate)) continue;
    const std::string folder = in + "/" + name;
    struct stat info {};
    if (::lstat(folder.c_str(), &info) != 0 || info.st_uid != ::geteuid()) continue;
    const net::Fd file(::open((folder + kAlive).c_str(), O_RDWR | O_CLOEXEC | O_NOFOLLOW));
    std::error_code ignored;
    if (file && ::flock(file.get(), LOCK_EX | LOCK_NB) == 0) {
      std::filesystem::remove_all(folder, ignored);
    }
  }
}

// A port of the loopback interface that is free at the moment.
std::string free_loopback_address() {
  const net::Listener listener = net::Listener::open("tcp:127.0.0.1:0");
  return listener.address();
}

}  // namespace

// Its name tells others that it is alive only when the lock is there.
PrivateFolder::PrivateFolder(const std::string& in) {
  remove_left_behind(in);
  std::string draft = in + "/." + kPrivate + "XXXXXX";
  if (!::mkdtemp(draft.data())) {
    throw Error("cannot make a folder in " + in +
                " for the sockets of the nodes: " + errno_text(errno));
  }
  alive_ = net::Fd(::open((draft + kAlive).c_str(), O_RDWR | O_CREAT | O_CLOEXEC, 0600));
  if (alive_) ::flock(alive_.get(), LOCK_EX | LOCK_NB);
  path_ = in + "/" + draft.substr(in.size() + 2);
  std::filesystem::rename(draft, path_);
}

PrivateFolder::~PrivateFolder() {
  std::error_code ignored;
  std::filesystem::remove_all(path_, ignored);
}

LaunchPlaces::LaunchPlaces(const Job& job, const Flags& flags, const LaunchOptions& options)
    : program_(options.program), ssh_(options.ssh), hosts_(options.hosts), common_{job, flags, {}} {
  NodePlace& place = common_.place;
  place.secret = random_secret();
  if (job.in_etcd()) net::check_etcd_access(job.meeting.etcd);  // the launcher reads etcd too
  if (hosts_.empty()) {
    place.rendezvous = by_tcp() ? free_loopback_address() : "unix:" + folder() + "/node0";
    if (job.survives() && !job.in_etcd()) place.views = folder() + "/views";
    return;
  }
  for (const std::string& host : hosts_) {
    const net::Address address = net::Address::parse("tcp:" + host + ":1");
    hosts_are_here_ = hosts_are_here_ && net::resolve(address).front().is_local();
  }
  place.rendezvous = job.meeting.rendezvous;
  if (place.rendezvous.empty()) {
    place.rendezvous = "tcp:" + hosts_[0] + ":" + std::to_string(random_port());
  }
}

bool LaunchPlaces::by_tcp() const { return !hosts_.empty() || common_.job.meeting.tcp; }

Whereabouts LaunchPlaces::where(uint32_t node) const {
  if (hosts_.empty()) return {program_, "", "", ""};
  return {program_, host(node), ssh_, std::filesystem::current_path().string()};
}

NodeOrder LaunchPlaces::order_for(uint32_t node, bool later) {
  NodeOrder order = common_;
  NodePlace& place = order.place;
  place.self = NodeId{node};
  place.comes_later = later;
  draw(&place.instance, sizeof place.instance);
  place.instance |= 1;  // 0 stands for none
  if (!hosts_.empty()) {
    const bool first = node == 0 && (!later || !job_has_begun());
    const uint16_t port = first ? net::Address::parse(place.rendezvous).port : uint16_t{0};
    place.listen = (hosts_are_here_ ? "tcp:127.0.0.1:" : "tcp:0.0.0.0:") + std::to_string(port);
    place.host = host(node);
    order.flags.terminal = order.flags.terminal && node == 0;
  } else if (node == 0 && (!later || !job_has_begun())) {
    place.listen = place.rendezvous;
  } else {
    place.listen = by_tcp() ? "tcp:127.0.0.1:0" : unix_address(node);
  }
  return order;
}

// Until there is a view, other nodes know only the rendezvous: node 0 must listen there.
bool LaunchPlaces::job_has_begun() const {
  const auto membership = stored_membership();
  return !membership || membership->generation > Generation{0};
}

std::optional<Membership> LaunchPlaces::stored_membership() const {
  if (!views().empty()) return net::membership_stored_at(views()).value_or(Membership{});
  const Job& job = common_.job;
  if (!job.in_etcd()) return std::nullopt;
  return net::membership_stored_in(etcd_place(job, common_.place));
}

std::string LaunchPlaces::unix_address(uint32_t node) {
  const uint32_t times = listened_[node]++;
  const std::string name = "unix:" + folder() + "/node" + std::to_string(node);
  return times == 0 && node != 0 ? name : name + "-" + std::to_string(times);
}

}  // namespace hemiola
