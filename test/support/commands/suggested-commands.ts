import { runCommand } from '../processes/run-command.ts';

/** The words that bash makes of the command at the end of a piece of advice, as `runTool` takes them. */
export async function wordsOfAdvice(advice: string): Promise<string[]> {
  const [, name, rest] = /(?:^|:\s+)(odradek|kafka-[a-z-]+)(?:\.sh)? (.*)$/s.exec(advice) ?? [];
  if (name === undefined) throw new Error(`there is no command in: ${advice}`);
  const { stdout } = await runCommand('bash', ['-c', `printf '%s\\0' ${rest}`]);
  const words = stdout.split('\0').slice(0, -1);
  return name === 'odradek' ? words : [name, ...words];
}
