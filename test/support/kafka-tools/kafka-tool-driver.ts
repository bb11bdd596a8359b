import { fetchApacheKafka } from '../apache-kafka/apache-kafka.ts';
import { compileJava, JAVA_FLAGS, type JavaClientVersion } from '../clients/client-tools.ts';
import { sharedClasses } from '../apache-kafka/shared-classes.ts';
import { type CommandResult, type RunningCommand, startCommand } from '../processes/run-command.ts';

const SESSION_MS = 1_800_000;
const ANSWER_MS = 200_000;

/**
 * Apache Kafka's command-line tools, or the programs of `test/interop/clients/java`, one after the other in one JVM:
 * the start of a JVM takes longer than most of what they do. What tools log is not part of their output here.
 */
export class KafkaToolDriver {
  private readonly command: RunningCommand;
  private waiting: ((line: string) => void) | undefined;
  private last: Promise<unknown> = Promise.resolve();

  private constructor(classPath: string, more: readonly string[] = []) {
    const flags = [...JAVA_FLAGS, ...more, '-Djava.awt.headless=true'];
    this.command = startCommand('java', [...flags, '-cp', classPath, 'Programs'], {
      keepInputOpen: true,
      timeoutMs: SESSION_MS,
      onLine: line => {
        if (line.startsWith('answer\t')) this.waiting?.(line);
      },
    });
  }

  static async start(): Promise<KafkaToolDriver> {
    const libraries = await fetchApacheKafka('4.4.0');
    const classPath = `${await compileJava('programs', '4.4.0')}:${libraries}/*`;
    return new KafkaToolDriver(classPath, sharedClasses('programs', classPath));
  }

  /** For programs of a version of the Java client. */
  static async ofClient(version: JavaClientVersion): Promise<KafkaToolDriver> {
    return new KafkaToolDriver(await compileJava('programs', version));
  }

  /**
   * Runs a tool by its main class when those before it have ended. Any exit code is an answer; rejects if it takes too
   * long. `input` is what the tool reads from its standard input.
   */
  run(mainClass: string, args: readonly string[], input = ''): Promise<CommandResult> {
    const result = this.last.then(() => this.runNow(mainClass, args, input));
    this.last = result.catch(() => {});
    return result;
  }

  /** As {@link run}. Returns the standard output; rejects if the exit code is not 0. */
  async runWell(mainClass: string, args: readonly string[], input?: string): Promise<string> {
    const { exitCode, stdout, stderr } = await this.run(mainClass, args, input);
    if (exitCode === 0) return stdout;
    throw new Error(`${mainClass} ${args.join(' ')} ended with ${exitCode}\n${stdout}\n${stderr}`);
  }

  /**
   * Runs the class `Main` of a program of `test/interop/clients/java`. Returns its standard output; rejects if it
   * fails.
   */
  async runProgram(program: string, version: JavaClientVersion, args: readonly string[]): Promise<string> {
    const [jar] = (await compileJava(program, version)).split(':');
    return this.runWell(`Main@${jar}`, args);
  }

  async close(): Promise<void> {
    this.command.child.stdin?.end();
    await this.command.result.catch(() => {});
  }

  private runNow(mainClass: string, args: readonly string[], input: string): Promise<CommandResult> {
    return new Promise((resolve, reject) => {
      const what = `${mainClass} ${args.join(' ')}`;
      const timer = setTimeout(() => {
        this.command.child.kill('SIGKILL');
        reject(new Error(`${what} takes longer than ${ANSWER_MS} ms`));
      }, ANSWER_MS);
      this.command.result.catch(error => {
        clearTimeout(timer);
        reject(new Error(`the JVM of ${what} has ended: ${error.message}`));
      });
      this.waiting = line => {
        clearTimeout(timer);
        const [, exitCode, stdout = '', stderr = ''] = line.split('\t');
        const text = (base64: string) => Buffer.from(base64, 'base64').toString('utf8');
        resolve({ exitCode: Number(exitCode), stdout: text(stdout), stderr: text(stderr) });
      };
      const first = input === '' ? [] : [`input=${Buffer.from(input).toString('base64')}`];
      this.command.child.stdin?.write(`${[...first, mainClass, ...args].join('\t')}\n`);
    });
  }
}
