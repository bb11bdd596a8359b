import type { NODES_VARIABLE } from '../../memory-budget.ts';

/*
 * The threads, heap flags and V8 flags of every way to start the command. It runs before the program is loaded, and so
 * imports no other module. A value that the user has given to Node stays.
 */

/** The pool serves DNS and files, with a share for each log directory. Four threads are too few beside slow disks. */
const POOL_THREADS = 16;
/** Records become garbage quickly, and a heap that starts larger is collected less often. */
const INITIAL_HEAP_MB = 128;
/** A small young generation saves up to 100 MB of memory. */
const SEMI_SPACE_MB = 8;

/**
 * Node 26 aborts now and then with "Lazy deopt after a fast API call with return value is unsupported", in functions
 * such as `Buffer.copy`. The flag must be set before code is optimized.
 */
export const V8_FLAGS = ['--no-turbo-fast-api-calls'];

const NODES: typeof NODES_VARIABLE = 'ODRADEK_NODES_ON_HOST';
/** The commands that run nodes, the console or the registry. Options without a command start a local broker. */
const RUNS_SERVERS =
  /^($|-(?!-?(h|version))|(console|dev|registry)( |$)|(server|container|cluster|host) start$)/;

/** The flags for one of the `nodes` of a machine, which share the initial heap. Leaves out those that `given` names. */
export function heapFlags(nodes = 1, given = process.env['NODE_OPTIONS'] ?? ''): string[] {
  const flags = {
    '--initial-old-space-size': Math.ceil(INITIAL_HEAP_MB / nodes),
    '--max-semi-space-size': SEMI_SPACE_MB,
  };
  return Object.entries(flags)
    .filter(([name]) => !given.replaceAll('_', '-').includes(name))
    .map(([name, value]) => `${name}=${value}`);
}

export function setV8Flags(): void {
  for (const flag of V8_FLAGS) process.getBuiltinModule('node:v8').setFlagsFromString(flag);
}

/** V8 reads the heap flags only at its start, so this may replace the process by a new one with the same id. */
export function tuneProcess(): void {
  const { argv, env, execArgv, execPath, versions } = process;
  if (versions['bun'] !== undefined || versions['deno'] !== undefined) return;
  if (RUNS_SERVERS.test(argv.slice(2, 4).join(' '))) {
    // Node reads the variable when it first uses the pool.
    env['UV_THREADPOOL_SIZE'] ||= String(POOL_THREADS);
    const flags = heapFlags(Math.max(1, Number(env[NODES]) || 1), `${execArgv} ${env['NODE_OPTIONS']}`);
    try {
      if (flags.length > 0 && canStartAnew())
        process.execve!(execPath, [process.argv0, ...execArgv, ...flags, ...argv.slice(1)]);
    } catch {
      // An emulator such as qemu cannot start its own program. The flags change only speed and memory.
    }
  }
  setV8Flags();
}

/** A new process keeps only the standard streams: no channel to its parent, and no file of a shell's `<(...)`. */
function canStartAnew(): boolean {
  // An executable that is the command itself would take the flags for its arguments.
  if (process.execPath === process.argv[1]) return false;
  const namesDescriptor = process.argv.some(each => /\/(dev|proc\/self)\/fd\//.test(each));
  return process.platform !== 'win32' && process.channel === undefined && !namesDescriptor;
}
