import { constants, createGunzip, type Gunzip, gzipSync } from 'node:zlib';

/** The parts of a zlib stream that `gunzipSync` uses. Node does not document them. */
interface GunzipInternals extends Gunzip {
  readonly _handle: {
    onerror(): void;
    reset(): void;
    writeSync(
      flush: number,
      input: Buffer,
      inputStart: number,
      inputBytes: number,
      output: Buffer,
      outputStart: number,
      outputBytes: number,
    ): void;
  };
  /** After a write: the unused bytes of the output, and the unread bytes of the input. */
  readonly _writeState: Uint32Array;
}

/**
 * Decompresses gzip with one zlib context, into the caller's memory. `gunzipSync` creates a stream, a context and output
 * buffers for each call, which takes as long as inflating a batch of 16 KiB.
 *
 * This class accepts only input that is plainly valid. The caller passes all other input to `gunzipSync`, which decides.
 */
export class ReusedInflater {
  private stream: GunzipInternals | undefined;
  private hasFailed = false;

  /** Returns `undefined` if the zlib streams of this version of Node do not work as this class expects. */
  static create(): ReusedInflater | undefined {
    const inflater = new ReusedInflater();
    const sample = gzipSync('sample');
    const inflate = (input: Buffer) => inflater.inflate(input, Buffer.alloc(16), 16)?.toString();
    try {
      const refusesCutInput = inflate(sample.subarray(0, -1)) === undefined;
      return refusesCutInput && inflate(sample) === 'sample' && inflate(sample) === 'sample'
        ? inflater
        : undefined;
    } catch {
      return undefined;
    }
  }

  /**
   * Returns the decompressed bytes as a view of `output`. Returns `undefined` if `input` is corrupt, has trailing bytes,
   * or holds `outputBytes` or more. `outputBytes` must not exceed the length of `output`.
   */
  inflate(input: Buffer, output: Buffer, outputBytes: number): Buffer | undefined {
    this.stream ??= this.newStream();
    const { _handle: handle, _writeState: state } = this.stream;
    handle.reset();
    // With Z_FINISH, zlib reports an error unless the stream has ended or the output is full.
    handle.writeSync(constants.Z_FINISH, input, 0, input.length, output, 0, outputBytes);
    if (this.hasFailed) {
      this.stream.close();
      this.stream = undefined;
      return undefined;
    }
    const unusedBytes = state[0]!;
    return unusedBytes > 0 && state[1] === 0 ? output.subarray(0, outputBytes - unusedBytes) : undefined;
  }

  private newStream(): GunzipInternals {
    const stream = createGunzip({ chunkSize: constants.Z_MIN_CHUNK }) as GunzipInternals;
    this.hasFailed = false;
    stream._handle.onerror = () => {
      this.hasFailed = true;
    };
    return stream;
  }
}
