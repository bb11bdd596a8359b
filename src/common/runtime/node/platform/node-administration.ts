import { execFile } from 'node:child_process';
import { chmodSync, chownSync, existsSync, realpathSync, statSync } from 'node:fs';
import { basename, dirname, join } from 'node:path';
import type { Account, Administration, Ownership, ProgramResult } from '../../administration.ts';

const NOT_FOUND = 127;
/** The PATH of root's shell may lack the folders of `groupadd` and `usermod`. */
const SYSTEM_PATH = '/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin';

export class NodeAdministration implements Administration {
  readonly isRoot = process.geteuid?.() === 0;

  run(program: string, args: readonly string[]): Promise<ProgramResult> {
    const env = { PATH: SYSTEM_PATH, LC_ALL: 'C' };
    return new Promise(resolve =>
      execFile(program, args, { env, cwd: '/' }, (error, output, errorOutput) => {
        if (error === null || typeof error.code === 'number')
          resolve({ exitCode: Number(error?.code ?? 0), output, errorOutput });
        else resolve({ exitCode: NOT_FOUND, output, errorOutput: error.message });
      }),
    );
  }

  ownershipOf(path: string): Ownership | undefined {
    const stat = statSync(path, { throwIfNoEntry: false });
    return stat && { uid: stat.uid, gid: stat.gid, mode: stat.mode & 0o7777 };
  }

  setOwnership(path: string, { uid, gid, mode }: Ownership): void {
    chownSync(path, uid, gid);
    chmodSync(path, mode);
  }

  realPath(path: string): string {
    return existsSync(path) ? realpathSync(path) : join(this.realPath(dirname(path)), basename(path));
  }

  async as<T>({ name, uid, gid }: Account, work: () => Promise<T> | T): Promise<T> {
    const [ownGid, ownGroups] = [process.getegid!(), process.getgroups!()];
    (process as unknown as { initgroups(user: string, group: number): void }).initgroups(name, gid);
    process.setegid!(gid);
    process.seteuid!(uid);
    try {
      return await work();
    } finally {
      process.seteuid!(0);
      process.setegid!(ownGid);
      process.setgroups!(ownGroups);
    }
  }
}
