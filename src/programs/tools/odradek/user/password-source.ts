import { buffer } from 'node:stream/consumers';
import { randomPassword } from '../../../../common/client/admin/users.ts';
import { strictText } from '../../../../common/config/properties/text-encoding.ts';
import { streamsOf } from '../../frame/process-streams.ts';
import { readTextFile, type ToolContext, ToolError } from '../../frame/tool-context.ts';

/** No option takes the password itself: other users of the machine and the shell's history would see it. */
export const PASSWORD_OPTIONS = {
  'password-file': {
    type: 'string',
    nargs: 1,
    describe: 'A file with the password in one line; - for the standard input',
  },
  'password-env': { type: 'string', describe: 'The name of an environment variable with the password' },
  generate: { type: 'boolean', default: false, describe: 'Make a random password, and print it once' },
} as const;

export interface PasswordSource {
  readonly passwordFile: string | undefined;
  readonly passwordEnv: string | undefined;
  readonly generate: boolean;
}

/** Reads or makes the password that {@link PASSWORD_OPTIONS} name. Throws {@link ToolError}. */
export async function passwordOf(
  context: ToolContext,
  { passwordFile, passwordEnv, generate }: PasswordSource,
): Promise<string> {
  if ([passwordFile !== undefined, passwordEnv !== undefined, generate].filter(Boolean).length !== 1)
    throw new ToolError('give exactly one of --generate, --password-file FILE and --password-env VARIABLE');
  if (generate) return randomPassword(size => context.runtime.random.bytes(size));
  // The messages do not quote the variable's name, in case somebody has given the password in its place.
  const source = passwordFile ?? 'the variable of --password-env';
  const text =
    passwordFile === undefined
      ? (context.environment[passwordEnv!] ?? '')
      : await textOf(context, passwordFile);
  const password = text.replace(/[\r\n]+$/, '');
  if (password === '') throw new ToolError(`${source} has no password: it is empty or not set`);
  if (/[\r\n]/.test(password)) throw new ToolError(`${source} has several lines, but a password has one`);
  return password;
}

async function textOf(context: ToolContext, path: string): Promise<string> {
  if (path !== '-') return readTextFile(context, path);
  const { input, isTyped } = streamsOf(context);
  if (isTyped) throw new ToolError('a terminal would show the password: pipe it in, or use --generate');
  const bytes = await buffer(input);
  try {
    return strictText(bytes);
  } catch (error) {
    throw new ToolError(`the standard input: ${(error as Error).message}`);
  }
}
