import { existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { dirname } from 'node:path';

const RESULTS_MAX = 1_000;
/** The usual time of a step is the median of this many of its latest passes. */
const PASSES = 5;

const linesOf = file => (existsSync(file) ? readFileSync(file, 'utf8').split('\n').filter(Boolean) : []);

/** A full disk or a kill may have torn a line. It only costs one of several times. */
function resultsIn(line) {
  try {
    return [JSON.parse(line)];
  } catch {
    return [];
  }
}

/** The results of the steps on this machine, and their usual times, which are in the repository. */
export class StepTimes {
  /**
   * @param {string} resultsFile has one line of JSON for each step that has run; git ignores it
   * @param {string} usualFile has the seconds of each step by its name
   */
  constructor(resultsFile, usualFile) {
    this.resultsFile = resultsFile;
    this.usualFile = usualFile;
  }

  /** @param {{ name: string, seconds: number, passed: number, failed: number }} result */
  record({ name, seconds, passed, failed }, seed) {
    const line = JSON.stringify({ name, seconds, passed, failed, seed, ended: new Date() });
    mkdirSync(dirname(this.resultsFile), { recursive: true });
    writeFileSync(
      this.resultsFile,
      `${[...linesOf(this.resultsFile), line].slice(-RESULTS_MAX).join('\n')}\n`,
    );
  }

  /** Stores the usual time of each step that has passed here. The other steps of `names` keep theirs. Counts the passes. */
  save(names) {
    const usual = this.#usual();
    const passes = linesOf(this.resultsFile)
      .flatMap(resultsIn)
      .filter(({ failed }) => failed === 0);
    const entries = names.map(name => {
      const latest = passes.filter(each => each.name === name).slice(-PASSES);
      const seconds = latest.map(each => each.seconds).sort((a, b) => a - b);
      return [name, seconds[(seconds.length - 1) >> 1] ?? usual[name]];
    });
    writeFileSync(this.usualFile, `${JSON.stringify(Object.fromEntries(entries), null, 2)}\n`);
    return passes.length;
  }

  /** One line for each step: its name, and its usual time. */
  list(names) {
    const usual = this.#usual();
    const timeOf = name => (usual[name] === undefined ? 'unknown' : `${usual[name]} s`);
    return names.map(name => `${name.padEnd(23)}${timeOf(name).padStart(7)}\n`).join('');
  }

  #usual() {
    return JSON.parse(readFileSync(this.usualFile, 'utf8'));
  }
}
