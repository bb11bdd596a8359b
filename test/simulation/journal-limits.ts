import { LogManager } from '../../src/broker/log/directories/log-manager.ts';
import type { DirectoryJournal, JournalLimits } from '../../src/broker/log/journal/directory-journal.ts';
import type { Runtime } from '../../src/common/runtime/runtime.ts';
import { type Inner, patch } from '../support/faults/patch.ts';
import type { SimRandom } from '../support/runtime/sim-random.ts';

const limitsOf = new WeakMap<Runtime['disk'], JournalLimits>();

// The sizes are no configuration, and a start already writes to the journal.
patch(
  LogManager,
  'startup',
  original =>
    function (this: Inner) {
      const limits = limitsOf.get(this.runtime.disk);
      for (const journal of this.journals.values() as Iterable<DirectoryJournal>)
        journal.limits = limits ?? journal.limits;
      return original.call(this);
    },
);

/** Gives the journals of the process with this runtime other sizes. */
export function limitJournals({ disk }: Runtime, limits: JournalLimits): void {
  limitsOf.set(disk, limits);
}

/** A journal so small that it is reused and full within a run, and that some appends are too large for it. */
export function drawJournalLimits(random: SimRandom): JournalLimits {
  return {
    partBytes: random.pick([4_096, 16_384]),
    parts: random.pick([2, 4, 16]),
    appendBytes: random.pick([150, 600, 3_000]),
    keepMs: random.pick([300, 2_000, 6_000]),
  };
}
