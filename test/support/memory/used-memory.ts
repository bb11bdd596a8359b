import { getHeapCodeStatistics } from 'node:v8';
import { loadKoffi } from '../../../src/common/runtime/node/koffi.ts';
import { collectGarbage } from './collect-garbage.ts';

/** The memory that a process has in use, in bytes. */
export interface UsedMemory {
  /** JavaScript's objects, without the compiled code, which grows for many minutes as a process warms up. */
  readonly heapBytes: number;
  /** The contents of buffers, and other memory that V8 knows to belong to objects. */
  readonly externalBytes: number;
  /** All that malloc has given out, to buffers, OpenSSL and V8 itself. NaN without glibc 2.33 or later. */
  readonly mallocBytes: number;
}

/** The fields of glibc's `struct mallinfo2`, in their order. */
const MALLINFO = 'arena ordblks smblks hblks hblkhd usmblks fsmblks uordblks fordblks keepcost'.split(' ');

type Mallinfo = () => Record<'hblkhd' | 'uordblks', number>;

interface Koffi {
  struct(fields: Record<string, string>): unknown;
  load(library: string): { func(name: string, result: unknown, parameters: []): Mallinfo };
}

function loadMallinfo(): Mallinfo | undefined {
  try {
    const koffi = loadKoffi<Koffi>();
    const result = koffi.struct(Object.fromEntries(MALLINFO.map(field => [field, 'size_t'])));
    return koffi.load('libc.so.6').func('mallinfo2', result, []);
  } catch {
    return undefined;
  }
}

const mallinfo = loadMallinfo();
export const KNOWS_MALLOC = mallinfo !== undefined;

/** The memory of this process that is left once all garbage is collected. */
export async function usedMemory(): Promise<UsedMemory> {
  await collectGarbage();
  const { heapUsed, external } = process.memoryUsage();
  const { hblkhd = Number.NaN, uordblks = Number.NaN } = mallinfo?.() ?? {};
  const code = getHeapCodeStatistics();
  const heapBytes = heapUsed - code.code_and_metadata_size - code.bytecode_and_metadata_size;
  return { heapBytes, externalBytes: external, mallocBytes: hblkhd + uordblks };
}
