export interface Account {
  readonly name: string;
  readonly uid: number;
  readonly gid: number;
}

export interface Ownership {
  readonly uid: number;
  readonly gid: number;
  /** The permission bits, with those of setgid. */
  readonly mode: number;
}

export interface ProgramResult {
  /** 127 if the program is missing. */
  readonly exitCode: number;
  readonly output: string;
  readonly errorOutput: string;
}

/** The effects with which root sets up a Linux machine. */
export interface Administration {
  readonly isRoot: boolean;
  /** Runs a program of the system to its end. */
  run(program: string, args: readonly string[]): Promise<ProgramResult>;
  /** `undefined` if nothing is at `path`. */
  ownershipOf(path: string): Ownership | undefined;
  setOwnership(path: string, ownership: Ownership): void;
  /** The path without symbolic links. Its last parts need not exist. */
  realPath(path: string): string;
  /** Runs `work` with the rights of an account and its groups. No other work of the process may run meanwhile. */
  as<T>(account: Account, work: () => Promise<T> | T): Promise<T>;
}
