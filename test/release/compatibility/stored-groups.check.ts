import { describe, expect, test } from 'vitest';
import { viewOf } from '../../support/stored-data/broker-view.ts';
import { GATE_RELEASES, LAST_RELEASE } from '../../support/checkout/released-odradek.ts';
import { GROUP_PROPERTIES, LiveGroups } from '../../support/stored-data/live-groups.ts';
import { onSameDirectory } from '../../support/stored-data/same-directory.ts';

/* Groups of every kind keep their members, epochs, assignments, offsets and settings when this version replaces a release. */

describe.each(GATE_RELEASES.filter(({ format }) => format >= 2))(
  'the groups of release $commit',
  ({ commit }) => {
    test.each(['stop', 'kill'] as const)(
      'go on in this version after %s, and after a rollback to the last release',
      async end => {
        const { released, current } = await onSameDirectory(commit, { properties: GROUP_PROPERTIES });
        await released.start();
        const groups = await LiveGroups.create(released);
        const written = await groups.describe();
        expect(written.classic.members).toHaveLength(1);
        expect(written.consumer.members).toHaveLength(2);
        expect(written.streams.members).toHaveLength(2);
        expect(written.share.members).toHaveLength(1);
        expect(written.shareSettings).toEqual(['share.auto.offset.reset=earliest']);
        const { groups: offsets } = await viewOf(released);
        expect(offsets.map(line => line.split(' ')[1])).toEqual(['classic', 'consumer', 'streams']);
        await released[end]();

        await current.start();
        await groups.reconnect();
        expect(await groups.describe()).toEqual(written);
        expect((await viewOf(current)).groups).toEqual(offsets);
        expect(new Set(await groups.heartbeats())).toEqual(new Set(['NONE']));
        // The release has taken 0 to 2 and 8 as accepted, 5 as rejected, and the others as released after one delivery.
        expect(await groups.acquire()).toEqual(['3 x2', '4 x2', '6 x2', '7 x2', '9 x2']);
        await groups.acknowledge({ 3: 'accept', 4: 'release', 6: 'accept', 7: 'accept', 9: 'release' });
        await groups.commit(2);
        const grown = await groups.describe();
        const { groups: laterOffsets } = await viewOf(current);
        expect(laterOffsets).not.toEqual(offsets);
        if (commit !== LAST_RELEASE) return;

        await current[end]();
        await released.start();
        await groups.reconnect();
        expect(await groups.describe()).toEqual(grown);
        expect((await viewOf(released)).groups).toEqual(laterOffsets);
        expect(await groups.acquire()).toEqual(['4 x3', '9 x3']);
      },
    );
  },
);
