import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { propertiesText } from '../config/node-properties.ts';
import type { CommandResult } from '../processes/run-command.ts';
import { runTool } from './tool-runner.ts';

type Runner = (
  words: readonly string[],
  options: { readonly workingDirectory: string; readonly environment: Record<string, string> },
) => Promise<CommandResult>;

/** A working directory with files for `odradek apply`, from which commands run against one cluster. */
export class StateFolder {
  readonly path = mkdtempSync(join(tmpdir(), 'odradek-apply-'));
  readonly environment: Record<string, string> = {};
  private connection: string[] = [];
  private readonly runner: Runner;

  /** By default, commands run in this process. */
  constructor(runner: Runner = runTool) {
    this.runner = runner;
  }

  /** Later commands connect to `bootstrap` with these client properties. */
  connect(bootstrap: string, properties: Readonly<Record<string, string>> = {}): this {
    this.write('.client.properties', propertiesText(properties));
    this.connection = ['--bootstrap-server', bootstrap, '--command-config', '.client.properties'];
    return this;
  }

  /** Writes a text as it is, and any other content as JSON. */
  write(name: string, content: string | object): void {
    mkdirSync(dirname(join(this.path, name)), { recursive: true });
    writeFileSync(
      join(this.path, name),
      typeof content === 'string' ? content : JSON.stringify(content, null, 2),
    );
  }

  /** Runs a command of `odradek`, whose words are separated by spaces. */
  run(command: string): Promise<CommandResult> {
    const { path: workingDirectory, environment } = this;
    return this.runner([...command.split(/ +/), ...this.connection], { workingDirectory, environment });
  }

  /** As {@link run}, but returns the output, and throws unless the command succeeds. */
  async ok(command: string): Promise<string> {
    const { exitCode, stdout, stderr } = await this.run(command);
    if (exitCode !== 0)
      throw new Error(`'${command}' has ended with ${exitCode}:\n${stdout.slice(-2_000)}${stderr}`);
    return stdout;
  }

  /** Writes `state.yaml`, and applies it. */
  apply(content: string | object, flags = ''): Promise<CommandResult> {
    this.write('state.yaml', content);
    return this.run(`apply state.yaml ${flags}`.trim());
  }

  [Symbol.dispose](): void {
    rmSync(this.path, { recursive: true, force: true });
  }
}

/** The client properties of a SCRAM user, in place of the login in `properties`. */
export function loginAs(
  properties: Readonly<Record<string, string>>,
  user: string,
  password: string,
): Record<string, string> {
  const module = 'org.apache.kafka.common.security.scram.ScramLoginModule';
  return {
    ...properties,
    'sasl.jaas.config': `${module} required username="${user}" password="${password}";`,
  };
}
