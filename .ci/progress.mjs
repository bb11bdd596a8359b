import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { dirname } from 'node:path';

/** The steps of `.ci/run all` that have passed on one commit, so that an interrupted run can resume. */
export class Progress {
  /**
   * @param {string} file
   * @param {() => string | undefined} commit returns `undefined` if the checkout differs from its commit
   * @param {number} seed
   */
  constructor(file, commit, seed) {
    this.file = file;
    this.commit = commit;
    this.state = { commit: commit(), seed, passed: [] };
    try {
      const stored = JSON.parse(readFileSync(file, 'utf8'));
      if (stored.commit === this.state.commit && stored.seed === seed) this.state = stored;
    } catch {
      // Without a readable record, all steps run.
    }
  }

  /** The results of the steps that have passed. */
  get passed() {
    return [...this.state.passed];
  }

  /** Remembers a step that has passed. `install` always runs, because its files are not in the commit. */
  note(result) {
    const { state, file } = this;
    if (state.commit === undefined || this.commit() !== state.commit) return;
    if (result.failed === 0 && result.name !== 'install') state.passed.push({ ...result, output: '' });
    mkdirSync(dirname(file), { recursive: true });
    writeFileSync(file, JSON.stringify(state));
  }
}
