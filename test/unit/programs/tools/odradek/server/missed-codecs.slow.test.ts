import { beforeEach, expect, test, vi } from 'vitest';
import { type LogFields, silentLogger } from '../../../../../../src/common/base/logger.ts';
import { CompressionType } from '../../../../../../src/common/compression/compression-type.ts';
import type { Installation } from '../../../../../../src/programs/tools/odradek/server/missed-codecs.ts';

const { LZ4, ZSTD } = CompressionType;
const INPUT = Buffer.from('abc');
const machine = vi.hoisted(() => ({ hasLz4: false, asked: [] as string[] }));

vi.mock('../../../../../../src/common/base/optional-module.ts', async original => ({
  ...(await original<object>()),
  compiledCodec(name: string) {
    machine.asked.push(name);
    return machine.hasLz4 && name === 'lz4' ? { encodeBlockHC: () => 0 } : undefined;
  },
}));
vi.mock('../../../../../../src/common/compression/zstd.ts', async original => ({
  ...(await original<object>()),
  nativeZstd: undefined,
}));

beforeEach(() => {
  vi.resetModules();
  Object.assign(machine, { hasLz4: false, asked: [] });
});

/** The codecs of a new process on a Node without zstd, and the warnings of that process. */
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
  ['executable', /install the package instead/],
] as const)('the %s warns once of an lz4 level that has no effect', async (installation, advice) => {
  const { warnings, compress } = await start(installation);
  expect(machine.asked).toEqual([]);
  for (const level of [undefined, 9]) compress(LZ4, INPUT, level);
  expect(warnings).toEqual([]);
  for (const level of [12, 12, 1]) compress(LZ4, INPUT, level);
  expect(warnings).toEqual([expect.stringMatching(/^compression.lz4.level has no effect/)]);
  expect(warnings[0]).toMatch(advice);
});

test('an lz4 level is no reason to warn if the compiled codec is there', async () => {
  machine.hasLz4 = true;
  const { warnings, compress } = await start();
  compress(LZ4, INPUT, 12);
  expect(warnings).toEqual([]);
});

test('zstd in WebAssembly is named once, when it is first used', async () => {
  const { warnings, prepareCodecs, compress, decompress } = await start();
  await prepareCodecs();
  expect(warnings).toEqual([]);
  decompress(ZSTD, compress(ZSTD, INPUT), INPUT.length);
  expect(warnings).toEqual([expect.stringMatching(/^zstd takes twice the CPU time/)]);
});
