import { describe, expect, test } from 'vitest';
import { NodeRuntime } from '../../../../src/runtime/node/node-runtime.ts';
import {
  descriptorLimit,
  logDescriptorsMax,
  openLogFilesMax,
  parseDescriptorLimit,
} from '../../../../src/server/network/descriptor-limit.ts';
import { MemoryDisk } from '../../../support/memory-disk.ts';

const TEXT = `Limit                     Soft Limit           Hard Limit           Units
Max processes             15337                15337                processes
Max open files            1024                 524288               files
Max locked memory         65536                65536                bytes
`;

describe('the limit of open files', () => {
  test('is the soft one of its line', () => {
    expect(parseDescriptorLimit(TEXT)).toBe(1024);
  });

  test('is not known where it is unlimited or missing', () => {
    expect(parseDescriptorLimit(TEXT.replace('1024  ', 'unlimited'))).toBeUndefined();
    expect(parseDescriptorLimit('')).toBeUndefined();
  });

  test('leaves half of the files to sockets', () => {
    const disk = new MemoryDisk();
    expect(openLogFilesMax(disk)).toBe(512);
    disk.makeDirectorySync('/proc/self');
    disk.replaceFileSync('/proc/self/limits', Buffer.from(TEXT.replace('1024  ', '256   ')));
    expect(openLogFilesMax(disk)).toBe(128);
  });

  test.each([
    [256, 144],
    [1024, 528],
    [524_288, undefined],
  ])('of %i gives the logs a budget of %s', (limit, budget) => {
    const disk = new MemoryDisk();
    disk.makeDirectorySync('/proc/self');
    disk.replaceFileSync('/proc/self/limits', Buffer.from(TEXT.replace('1024  ', `${limit}  `)));
    expect(logDescriptorsMax(disk)).toBe(budget);
  });

  test.runIf(process.platform === 'linux')('is read from the system', () => {
    expect(descriptorLimit(new NodeRuntime().disk)).toBeGreaterThan(0);
  });
});
