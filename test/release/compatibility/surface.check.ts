import { expect, test } from 'vitest';
import { projectRoot } from '../../support/project.ts';
import { builtRelease, GATE_RELEASES } from '../../support/released-odradek.ts';
import { lossesOf, surfaceOf } from '../../support/surface/surface.ts';

// Each release is built and asked itself, so a name that is deleted from `surface.json` is still missed.
test.each(GATE_RELEASES)(
  'this version has every export, command, option, key and API of release $commit',
  async ({ commit }) => {
    const released = await surfaceOf(await builtRelease(commit));
    expect(released.commands['odradek server start']).toContain('--override');
    expect(lossesOf(released, await surfaceOf(projectRoot))).toEqual([]);
  },
);
