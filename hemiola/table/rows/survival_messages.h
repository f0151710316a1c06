// Messages that keep rows alive when nodes fail: backups during training, and what nodes trade when
// a generation begins. Each begins with a StreamHead and is taken in exactly once, in order on each
// pair of nodes (core/streams.h).
//
//   backup       owner -> backup   rows as they are now, with their units
//   backup_gone  owner -> backup   these rows have moved and are safe with their new owners
//   backup_end   owner -> backup   end of a round: acknowledge it at once
//   safe         owner -> origin   N updates of your batch are in their rows and the backups
//   safe_migration    owner -> giver    rows that you gave away are safe here
//
//   survivor     all -> all        the generations of which I have something
//   seek         home -> all       what have you of these rows?
//   offer        all -> home       the answer: as their old owner, their backup or their giver
//   add          any -> owner      updates that rows may lack
//   stepped      all -> all        I have done one more step or slice (table/survival/restore.h)
#pragma once

#include "hemiola/table/rows/messages.h"
#include "hemiola/table/rows/units.h"

namespace hemiola {

// A unit (table/rows/units.h) as it travels with its row.
struct UnitRecord {
  uint32_t origin : 30;
  uint32_t migration : 1;
  uint32_t told : 1;
  uint32_t batch = 0;
};

struct RowVersion {  // backup: TableHead, then these, each with its units and its floats
  Key key;
  uint32_t moves = 0;  // how often the row had changed its owner
  uint32_t units = 0;  // UnitRecords that follow
};

// kept: the sender still owns the row, and sends no floats.
enum class Version : uint32_t { given_away, backup, own, kept };

// offer: TableHead, then lists of these, of their units and of their floats. The first three
// members decide, in this order, which offer is the newest.
struct OfferRecord {
  uint32_t generation = 0;
  uint32_t moves = 0;
  Version version{};
  uint32_t index = 0;  // of the key in the `seek`
  uint32_t units = 0;
};

struct GoneRecord {  // backup_gone: TableHead, then a list of these
  Key key;
  uint32_t moves = 0;  // including the move away
};

struct SafeRecord {  // safe: StreamHead, then a list of these
  uint32_t batch = 0;
  uint32_t rows = 0;
};

struct SurvivorHead {  // an account of each generation follows
  StreamHead stream;
  uint32_t valid = 0;   // the last generation in which workers ran; 0: none
  uint32_t source = 0;  // where rows that nobody has can come from (RowSource::newest)
};

// End of a round of backups. whole: all rows that were ever changed have come by now.
struct BackupEndBody {
  StreamHead stream;
  uint32_t whole = 0;
};

// As in TableGeneration. Two lists follow: Homes::nodes, and `received`.
struct AccountHead {
  uint32_t number = 0, before = 0;
  uint32_t nodes = 0, rank = 0;
  uint32_t first = 0;  // Homes::first
  uint32_t kept = 0, vouches = 0;
};

struct AddRecord {  // add: TableHead, then lists of these and of their floats
  Key key;
  uint32_t origin = 0;  // kUnsent: was never sent, so no row contains it
  uint32_t batch = 0;
  static constexpr uint32_t kUnsent = UINT32_MAX;
  static constexpr uint32_t kUnsafe = kUnsent - 1;  // no update: the row needs a new backup
};

}  // namespace hemiola
