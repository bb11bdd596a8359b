/** The CPU time of this process so far, in ms. Unlike the time of a clock it does not depend on what else runs. */
function cpuMs(): number {
  const { user, system } = process.cpuUsage();
  return (user + system) / 1_000;
}

/** Measures how much the controller works, apart from the brokers that run in the same process here. */
export class Stopwatch {
  private totalMs = 0;
  private longestMs = 0;
  /** Of the present turn, spent on what is not the controller's. */
  private exceptMs = 0;
  private isRunning = false;

  /** Runs one turn of the controller, or a part of it. */
  run<T>(work: () => T): T {
    return this.measure(work, true);
  }

  /** Runs several turns at once, which saves looking at the time for each. */
  runMany<T>(work: () => T): T {
    return this.measure(work, false);
  }

  private measure<T>(work: () => T, isOne: boolean): T {
    if (this.isRunning) return work();
    this.isRunning = true;
    this.exceptMs = 0;
    const startedMs = cpuMs();
    try {
      return work();
    } finally {
      const turnMs = cpuMs() - startedMs - this.exceptMs;
      this.totalMs += turnMs;
      if (isOne) this.longestMs = Math.max(this.longestMs, turnMs);
      this.isRunning = false;
    }
  }

  /** Runs what is not the controller's in the middle of its turn. */
  except(work: () => void): void {
    const startedMs = cpuMs();
    work();
    this.exceptMs += cpuMs() - startedMs;
  }

  /** The time since the last call: of all turns together, and of the longest. */
  take(): { readonly totalMs: number; readonly longestMs: number } {
    const { totalMs, longestMs } = this;
    this.totalMs = 0;
    this.longestMs = 0;
    return { totalMs, longestMs };
  }
}
