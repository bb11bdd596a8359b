import type { ChildProcess } from 'node:child_process';
import { connect, createServer } from 'node:net';
import { describeProcess, sendSignal } from './processes.ts';

/*
 * Signals between Odradek's processes. On Windows a signal from another process always kills, so there its name is
 * written to a named pipe of the receiver. By default only the same user and administrators may write to such a pipe.
 */

export const STOP_SIGNALS = ['SIGINT', 'SIGTERM', 'SIGHUP'] as const;
const SILENCE_MS_MAX = 10_000;
/** The name alone is not enough: an editor that has a clone open shows it too. */
const OWN_COMMAND = /(^|\/)(node|nodejs|bun|deno)\d* (.*[ /])?odradek(\.m?js)?( |$)/;

/** Lets {@link signalServer} reach the signal handlers of this process on every system. */
export function receiveStopSignals(): void {
  if (process.platform !== 'win32') return;
  const server = createServer(socket => {
    socket.on('error', () => {}).setTimeout(SILENCE_MS_MAX, () => socket.destroy());
    socket.once('data', bytes => {
      socket.destroy();
      const signal = STOP_SIGNALS.find(each => each === bytes.toString());
      // As on other systems, a signal without a handler ends the process.
      if (signal === undefined || !process.emit(signal, signal)) process.exit(1);
    });
  });
  // Without the pipe Ctrl-C still works, and the sender of a signal reports the failure.
  server
    .on('error', () => {})
    .listen(pipeOf(process.pid))
    .unref();
}

/**
 * Signals a node or a supervisor, and resolves with whether the signal was sent. Only on Linux does a lock tell its
 * holder from a later process with the same id. Elsewhere the process must show that it is Odradek.
 */
export async function signalServer(pid: number, signal: NodeJS.Signals): Promise<boolean> {
  if (process.platform === 'linux') return sendSignal(pid, signal);
  if (process.platform !== 'win32')
    return OWN_COMMAND.test(describeProcess(pid).command) && sendSignal(pid, signal);
  return new Promise(resolve => {
    const socket = connect(pipeOf(pid), () => {
      if (signal === 'SIGKILL') resolve(sendSignal(pid, signal));
      else socket.write(signal, error => resolve(!error));
    });
    socket.on('error', () => resolve(false)).resume();
  });
}

/** Signals a child that also stops cleanly at the end of its input, which on Windows takes the place of SIGTERM. */
export function signalChild(child: ChildProcess, signal: 'SIGTERM' | 'SIGKILL'): void {
  if (process.platform === 'win32' && signal === 'SIGTERM') child.stdin?.destroy();
  else child.kill(signal);
}

function pipeOf(pid: number): string {
  return `\\\\.\\pipe\\odradek-signals-${pid}`;
}
