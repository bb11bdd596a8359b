import { beforeEach, expect, test, vi } from 'vitest';
import { type LogFields, silentLogger } from '../../../../../../src/common/base/logger.ts';
import { CompressionType } from '../../../../../../src/common/compression/compression-type.ts';
import type { Installation } from '../../../../../../src/programs/tools/odradek/server/missed-codecs.ts';

const { LZ4, ZSTD } = CompressionType;
const INPUT = Buffer.from('abc');
const machine = vi.hoisted(() => ({ hasAddon: false, lz4Compress: vi.fn(() => 0) }));

vi.mock('../../../../../../src/common/base/addon.ts', () => ({
  get addon() {
    return machine.hasAddon ? { lz4Compress: machine.lz4Compress } : undefined;
  },
}));

beforeEach(() => {
  vi.resetModules();
  machine.hasAddon = false;
});

/** The codecs of a new process, and the warnings of that process. */
async function start(installation: Installation = 'package') {
  const { warnOfMissedCodecs } = await import(
    '../../../../../../src/programs/tools/odradek/server/missed-codecs.ts'
  );
  const warnings: string[] = [];
  const warn = (message: string, fields?: LogFields) => warnings.push(`${message}: ${fields?.['advice']}`);
  warnOfMissedCodecs(Object.assign(Object.create(silentLogger), { warn }), installation);
  return { warnings, ...(await import('../../../../../../src/common/compression/codecs.ts')) };
}

test.each([
  ['package', /: run npm run codecs --prefix ".+", and restart/],
  ['image', /build the image again/],
  ['executable', /not mounted noexec/],
] as const)('the %s warns once of an lz4 level that has no effect', async (installation, advice) => {
  const { warnings, compress } = await start(installation);
  for (const level of [undefined, 9]) compress(LZ4, INPUT, level);
  expect(warnings).toEqual([]);
  for (const level of [12, 12, 1]) compress(LZ4, INPUT, level);
  expect(warnings).toEqual([expect.stringMatching(/^compression.lz4.level has no effect/)]);
  expect(warnings[0]).toMatch(advice);
});

test('an lz4 level is no reason to warn if the addon is there', async () => {
  machine.hasAddon = true;
  const { warnings, compress } = await start();
  compress(LZ4, INPUT, 12);
  expect(machine.lz4Compress).toHaveBeenCalled();
  expect(warnings).toEqual([]);
});

test('zstd in WebAssembly is named once, when it is first used', async () => {
  const { warnings, compress, decompress } = await start();
  expect(warnings).toEqual([]);
  decompress(ZSTD, compress(ZSTD, INPUT), INPUT.length);
  expect(warnings).toEqual([expect.stringMatching(/^zstd takes more CPU time/)]);
});
