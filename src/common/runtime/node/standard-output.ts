import { fstatSync, writeSync } from 'node:fs';

/** The standard output of this process. After a failed write it drops all later ones, so that the output has no gap. */
export class StandardOutput {
  /** The error of the first write that failed. */
  failure: NodeJS.ErrnoException | undefined;
  private readonly isFile = fstatSync(process.stdout.fd).isFile();
  private readonly listeners: (() => void)[] = [];

  constructor() {
    process.stdout.on('error', error => this.fail(error));
  }

  /** Resolves to whether the system has taken all of `data`. */
  async write(data: Buffer | string): Promise<boolean> {
    if (this.failure !== undefined) return false;
    const error = this.isFile
      ? writeToFile(Buffer.from(data))
      : await new Promise<Error | null | undefined>(resolve => process.stdout.write(data, resolve));
    if (error != null) this.fail(error);
    return this.failure === undefined;
  }

  /** Calls `listener` when the first write fails. */
  onFailure(listener: () => void): void {
    if (this.failure === undefined) this.listeners.push(listener);
    else listener();
  }

  private fail(error: Error): void {
    this.failure ??= error;
    for (const listener of this.listeners.splice(0)) listener();
  }
}

/** A disk that fills up takes only a part of a write, and `process.stdout` reports that as a success. */
function writeToFile(bytes: Buffer): Error | undefined {
  try {
    for (let at = 0; at < bytes.length;) at += writeSync(process.stdout.fd, bytes, at);
    return undefined;
  } catch (error) {
    return error as Error;
  }
}
