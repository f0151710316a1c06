// Messages that keep rows alive when nodes die: backups during training, and what nodes trade when
// a generation begins. Each begins with a StreamHead and is taken in exactly once, in order on each
// pair of nodes (core/streams.h).
//
//   backup       owner -> backup   rows as they are now, with their units
//   backup_gone  owner -> backup   these rows have moved and are safe with their new owners
//   backup_end   owner -> backup   end of a round: acknowledge it at once
//   safe         owner -> origin   N updates of your batch are in their rows and the backups
//   safe_gift    owner -> giver    rows that you gave away are safe here
//
//   survivor     all -> all        the generations of which I have something
//   offer        all -> new owner  a row: from its old owner, its backup or its giver
//   offered      all -> all        I have offered all that I have
//   all_offered  all -> all        I have the best version of all my rows: send what is to be added
//   add          all -> new owner  an update that the row may lack
//   added        all -> all        I have sent all; whoever hears this from all is complete
#pragma once

#include "hemiola/table/rows/messages.h"
#include "hemiola/table/rows/units.h"

namespace hemiola {

// A unit (table/rows/units.h) as it travels with its row.
struct UnitRecord {
  uint32_t origin : 30;
  uint32_t gift : 1;
  uint32_t told : 1;
  uint32_t batch = 0;
};

// Among offers with the same number of moves, the highest version wins.
enum class Version : uint32_t { given_away, backup, own };

struct RowVersion {  // backup, offer: TableHead, then these, each with its units and its floats
  Key key;
  uint32_t moves = 0;  // how often the row had changed its owner
  Version version{};
  uint32_t units = 0;  // UnitRecords that follow
};

struct GoneRecord {  // backup_gone: TableHead, then a list of these
  Key key;
  uint32_t moves = 0;  // including the move away
};

struct SafeRecord {  // safe: StreamHead, then a list of these
  uint32_t batch = 0;
  uint32_t rows = 0;
};

// Numbers of generations (table/survival/salvage.h); 0: none.
struct SurvivorBody {
  StreamHead stream;
  uint32_t valid = 0;   // the last in which workers ran
  uint32_t latest = 0;  // the last of which the sender has anything
  uint32_t source = 0;  // where rows that nobody has can come from (RowSource::newest)
};

// End of a round of backups. whole: all rows that were ever changed have come by now.
struct BackupEndBody {
  StreamHead stream;
  uint32_t whole = 0;
};

// Three lists of uint32_t follow: old ranks for which the sender vouches (Restore::tell_offered),
// TableGeneration::received, and Homes::nodes.
struct OfferedHead {
  StreamHead stream;
  uint32_t old_nodes = 0;  // 0: the sender has nothing
  uint32_t old_rank = 0;
  uint32_t first = 0;  // Homes::first
};

struct AddRecord {  // add: TableHead, then a list of these, each with row_length floats
  Key key;
  uint32_t origin = 0;  // kUnsent: was never sent, so no row contains it
  uint32_t batch = 0;
  static constexpr uint32_t kUnsent = UINT32_MAX;
};

}  // namespace hemiola
