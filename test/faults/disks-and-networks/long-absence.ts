import { isDeepStrictEqual } from 'node:util';
import { Absence, QUICK_CLEANER, RIGHT_ANSWER, SHORT_WAIT } from '../../support/traffic/absence.ts';
import type { Fault } from './faults.ts';
import { SPARE_BROKER } from './layouts.ts';

/**
 * The victim is dead until the other replicas of a compacted partition have removed a tombstone and the marker of an
 * abort. Then it returns and leads that partition. Apache Kafka ignores the key of {@link SHORT_WAIT}.
 */
export const longAbsence: Fault = {
  name: 'long-absence',
  properties: { ...QUICK_CLEANER, ...SHORT_WAIT },
  async strike({ cluster }, victim, peer) {
    // The third voter is down in some phases.
    const absence = new Absence(cluster, [peer, cluster.node(SPARE_BROKER), victim]);
    await absence.begin();
    await victim.process.kill();
    return async () => {
      try {
        await absence.deleteAndAbort();
        await victim.process.start();
        await absence.electReturned();
        const answer = await absence.read();
        if (!isDeepStrictEqual(answer, RIGHT_ANSWER))
          throw new Error(
            `node ${victim.id} serves ${JSON.stringify(answer)}, not ${JSON.stringify(RIGHT_ANSWER)}`,
          );
        // The checkers compare all replicas byte for byte, and those of a compacted partition differ.
        await absence.deleteTopic();
      } finally {
        await absence.close();
      }
    };
  },
};
