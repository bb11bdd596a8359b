import { createHash } from 'node:crypto';
import { readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { basename, dirname, join } from 'node:path';
import { fetchWithMaven } from '../apache-kafka/apache-kafka.ts';
import { oneAtATime, preparedFolder } from '../downloads/prepared-folder.ts';
import { projectRoot, toolsDirectory } from '../checkout/project.ts';
import { type CommandOptions, type CommandResult, runCommand } from '../processes/run-command.ts';

/** The versions of the Java client that the suites drive, oldest first. */
export const JAVA_CLIENT_VERSIONS = [
  '0.8.2.2',
  '0.9.0.1',
  '0.10.2.2',
  '0.11.0.3',
  '1.1.1',
  '2.8.2',
  '3.9.1',
  '4.3.0',
  '4.4.0',
] as const;

export type JavaClientVersion = (typeof JAVA_CLIENT_VERSIONS)[number];

export const NEWEST_JAVA_CLIENT = JAVA_CLIENT_VERSIONS.at(-1)!;

/** The version of confluent-kafka that the suites drive where they ask for no other. */
const CONFLUENT_KAFKA_VERSION = '2.16.2';

/** Whether one dotted version is at least another: `atLeast('0.11.0.3', '0.10.1')`. */
export function atLeast(version: string, minimum: string): boolean {
  const left = version.split('.').map(Number);
  const right = minimum.split('.').map(Number);
  for (let i = 0; i < right.length; i++) {
    const difference = (left[i] ?? 0) - (right[i] ?? 0);
    if (difference !== 0) return difference > 0;
  }
  return true;
}

/** Fetches one version of the Java client. Returns the folder of its jars. */
export function fetchJavaClient(version: JavaClientVersion): Promise<string> {
  const pom = join(projectRoot, 'test/interop/clients/java/pom.xml');
  return fetchWithMaven(pom, 'client.version', version, join(toolsDirectory, 'java-client', version));
}

/** Fetches Kafka Streams and its published tests. Returns the folder of their jars. */
export function fetchKafkaStreams(version: '4.4.0' | '4.3.0' = '4.4.0'): Promise<string> {
  const pom = join(projectRoot, 'test/interop/streams-and-connect/java/streams-pom.xml');
  return fetchWithMaven(pom, 'streams.version', version, join(toolsDirectory, 'kafka-streams', version));
}

/**
 * Compiles the Java program of `test/interop/clients/java/<program>/` against one client version (once for each state of
 * its sources) and returns the class path that runs it.
 */
export async function compileJava(program: string, version: JavaClientVersion): Promise<string> {
  const libraries = await fetchJavaClient(version);
  return compileAgainst(libraries, join(projectRoot, 'test/interop/clients/java', program), version);
}

/**
 * As `compileJava`, of a program of `test/interop/streams-and-connect/java/<program>/` against what was fetched to
 * `libraries`.
 */
export function compileConformanceProgram(program: string, libraries: string): Promise<string> {
  return compileAgainst(
    libraries,
    join(projectRoot, 'test/interop/streams-and-connect/java', program),
    'conformance',
  );
}

/** Compiles the Java files of a folder against the jars in `libraries`. Returns the class path that runs them. */
export async function compileAgainst(
  libraries: string,
  sourceFolder: string,
  label: string,
): Promise<string> {
  const sources = readdirSync(sourceFolder).filter(name => name.endsWith('.java'));
  const hash = createHash('sha256');
  for (const name of sources) hash.update(name).update(readFileSync(join(sourceFolder, name)));
  const digest = hash.digest('hex').slice(0, 16);
  const folder = join(toolsDirectory, 'java-programs', label, `${basename(sourceFolder)}-${digest}`);
  const [classes, jar] = [join(folder, 'classes'), join(folder, 'program.jar')];
  await preparedFolder(folder, async () => {
    const files = sources.map(name => join(sourceFolder, name));
    await runCommand('javac', ['-nowarn', '-d', classes, '-cp', `${libraries}/*`, ...files]);
    await runCommand('jar', ['--create', '--file', jar, '-C', classes, '.']);
  });
  return `${jar}:${libraries}/*`;
}

const SPRING_KAFKA = { newest: '4.2.1', older: '3.2.4' } as const;

/** Compiles `test/interop/clients/java/spring` against one version of spring-kafka. Returns the class path that runs it. */
export async function compileSpring(age: keyof typeof SPRING_KAFKA): Promise<string> {
  const version = SPRING_KAFKA[age];
  const pom = join(projectRoot, 'test/interop/clients/java/spring-pom.xml');
  const folder = join(toolsDirectory, 'spring-kafka', version);
  const libraries = await fetchWithMaven(pom, 'spring.version', version, folder);
  return compileAgainst(
    libraries,
    join(projectRoot, 'test/interop/clients/java/spring'),
    `spring-kafka-${version}`,
  );
}

/** Runs the class `Main` of a Java program under `test/interop/clients/java/`. */
export async function runJava(
  program: string,
  version: JavaClientVersion,
  args: readonly string[],
  options: CommandOptions = {},
): Promise<CommandResult> {
  const classPath = await compileJava(program, version);
  return runCommand('java', [...JAVA_FLAGS, '-cp', classPath, 'Main', ...args], options);
}

/** Short-lived programs: a small heap, and no time spent on the second compiler. */
export const JAVA_FLAGS = ['-Xmx256M', '-XX:+UseSerialGC', '-XX:TieredStopAtLevel=1'] as const;

/** kcat, from the system's packages. */
export function fetchKcat(): Promise<string> {
  return systemProgram('kcat', '1.7.1');
}

/** jq, from the system's packages. */
export function fetchJq(): Promise<string> {
  return systemProgram('jq', '1.6');
}

/** Installs the Debian package of a program if the program is missing. Returns the program's name. */
async function systemProgram(name: string, version: string): Promise<string> {
  const works = async () =>
    runCommand(name, ['-V'], { timeoutMs: 10_000 }).then(
      () => true,
      () => false,
    );
  if (await works()) return name;
  // Two installations cannot run at once.
  await oneAtATime(join(toolsDirectory, 'apt'), async () => {
    if (await works()) return;
    await apt('update', '-qq');
    await apt('install', '-y', '-qq', `${name}=${version}-*`);
  });
  if (!(await works())) throw new Error(`${name} is installed but does not run`);
  return name;
}

/** Installs those of the Debian packages that are missing. */
export async function installSystemPackages(...names: string[]): Promise<void> {
  const areInstalled = async () => {
    const args = ['--show', `--showformat=\${db:Status-Status} `, ...names];
    const { stdout } = await runCommand('dpkg-query', args, { allowedExitCodes: [1] });
    return stdout === 'installed '.repeat(names.length);
  };
  if (await areInstalled()) return;
  await oneAtATime(join(toolsDirectory, 'apt'), async () => {
    await apt('update', '-qq');
    await apt('install', '-y', '-qq', '--no-install-recommends', ...names);
  });
}

async function apt(...args: string[]): Promise<void> {
  const sudo = process.getuid?.() === 0 ? [] : ['sudo', '-n'];
  const [file = 'apt-get', ...rest] = [...sudo, 'apt-get', ...args];
  const env = { ...process.env, DEBIAN_FRONTEND: 'noninteractive' };
  await runCommand(file, rest, { env, timeoutMs: 300_000 });
}

/** Prometheus, from the system's packages. Returns the folder of its programs. */
export async function fetchPrometheus(): Promise<string> {
  return join(await unpackedPackage('prometheus'), 'usr/bin');
}

/** nginx, from the system's packages. Returns its program. */
export async function fetchNginx(): Promise<string> {
  return join(await unpackedPackage('nginx'), 'usr/sbin/nginx');
}

/** Unpacks a Debian package whose installation would start a server, and `others`. Returns the root of their files. */
export function unpackedPackage(name: string, ...others: string[]): Promise<string> {
  return preparedFolder(join(toolsDirectory, name), async path => {
    const download = () =>
      runCommand('apt-get', ['download', name, ...others], { cwd: path, timeoutMs: 300_000 });
    try {
      await download();
    } catch {
      // The lists of packages are missing or old.
      await apt('update', '-qq');
      await download();
    }
    for (const file of readdirSync(path).filter(each => each.endsWith('.deb'))) {
      await runCommand('dpkg-deb', ['-x', file, '.'], { cwd: path });
    }
  });
}

/** A Python environment with the newest confluent-kafka. Returns its interpreter. */
export function fetchPython(): Promise<string> {
  const packages = [`confluent-kafka==${CONFLUENT_KAFKA_VERSION}`];
  return pythonEnvironment(join(toolsDirectory, 'python'), packages, `-${CONFLUENT_KAFKA_VERSION}`);
}

/**
 * A Python environment with the packages of a file of `test/interop/clients/surface/python/`, in which every version is
 * pinned. Returns its interpreter.
 */
export async function fetchPythonClients(age: 'newest' | 'older'): Promise<string> {
  const requirements = join(projectRoot, 'test/interop/clients/surface/python', `${age}.txt`);
  const digest = createHash('sha256').update(readFileSync(requirements)).digest('hex').slice(0, 16);
  const folder = join(toolsDirectory, `python-${age}`);
  const install = ['--no-compile', '--no-deps', '-r', requirements];
  if (age === 'newest') return pythonEnvironment(folder, install, `-${digest}`);
  // The older clients have no builds for today's Python, but for that of Debian 12.
  await installSystemPackages('python3-venv');
  return pythonEnvironment(folder, install, `-${digest}`, '/usr/bin/python3');
}

/** A Python environment with pytest and confluent-kafka. Returns its interpreter. */
export function fetchPytest(): Promise<string> {
  const packages = ['pytest==9.2.0', `confluent-kafka==${CONFLUENT_KAFKA_VERSION}`];
  return pythonEnvironment(join(toolsDirectory, 'pytest'), packages, `-${packages.join('-')}`);
}

/** A Python environment with Google's protobuf, `protoc` and the common `.proto` files. Returns its interpreter. */
export function fetchProtoc(): Promise<string> {
  const packages = ['grpcio-tools==1.86.1', 'protobuf==7.37.1', 'googleapis-common-protos==1.76.1'];
  const install = ['--no-compile', '--no-deps', ...packages];
  return pythonEnvironment(join(toolsDirectory, 'protoc'), install, `-${packages.join('-')}`);
}

/** A Python environment with what pip is asked to install. Returns its interpreter. */
export async function pythonEnvironment(
  folder: string,
  install: string[],
  edition: string,
  python = 'python3',
): Promise<string> {
  const interpreter = join(folder, 'bin/python');
  const fill = async () => {
    // `.python-version` applies only inside the project.
    await runCommand(python, ['-m', 'venv', folder], { cwd: projectRoot, timeoutMs: 400_000 });
    await runCommand(interpreter, ['-m', 'pip', 'install', '-q', ...install], { timeoutMs: 300_000 });
  };
  await preparedFolder(folder, fill, edition);
  return interpreter;
}

/** Builds a franz-go program: that of `test/interop/clients/go`, or of a folder in it. Returns the program's path. */
export async function buildFranzGo(
  program?: 'traffic' | 'transactions' | 'steps' | 'login' | 'numbered',
): Promise<string> {
  const output = join(toolsDirectory, 'franz-go', program ?? 'franzgo');
  const cwd = join(projectRoot, 'test/interop/clients/go');
  const folder = program === undefined ? '.' : `./${program}`;
  return goProgram(output, [folder], cwd);
}

/** Builds the walk through franz-go's admin client against its newest version or an older one. Returns its path. */
export async function buildKadmWalk(age: 'newest' | 'older'): Promise<string> {
  const output = join(toolsDirectory, 'franz-go', `kadm-${age}`);
  const cwd = join(projectRoot, 'test/interop/clients/surface/go');
  const versions = age === 'newest' ? 'go.mod' : 'older.mod';
  return goProgram(output, [`-modfile=${versions}`, '.'], cwd);
}

/** Builds the member of groups of any type, which needs the newest franz-go. Returns its path. */
export function buildFranzGoMember(): Promise<string> {
  const cwd = join(projectRoot, 'test/interop/clients/surface/go');
  return goProgram(join(toolsDirectory, 'franz-go', 'member'), ['./member'], cwd);
}

/** Builds the program of segmentio's kafka-go. Returns its path. */
export function buildKafkaGo(): Promise<string> {
  const cwd = join(projectRoot, 'test/interop/clients/go/segmentio');
  return goProgram(join(toolsDirectory, 'segmentio', 'check'), ['.'], cwd);
}

/** Builds the program that uses franz-go's client of a schema registry. Returns its path. */
export function buildFranzGoSerde(): Promise<string> {
  const cwd = join(projectRoot, 'test/programs/registry/clients/go');
  return goProgram(join(toolsDirectory, 'franz-go-sr', 'serde'), ['.'], cwd);
}

/** Builds the program that logs in by Kerberos with the newest or older franz-go and sarama. Returns its path. */
export function buildKerberosClients(age: 'newest' | 'older'): Promise<string> {
  const args = [`-modfile=${age === 'newest' ? 'go.mod' : 'older.mod'}`, '.'];
  return goProgram(
    join(toolsDirectory, 'kerberos-go', age),
    args,
    join(projectRoot, 'test/interop/kerberos/go'),
  );
}

/** Builds a Go program where its sources are newer than it is. Returns its path. */
export async function goProgram(output: string, args: string[], cwd: string): Promise<string> {
  await oneAtATime(output, async () => {
    await runCommand('go', ['build', '-o', output, ...args], { cwd, timeoutMs: 400_000 });
  });
  return output;
}

const NESTJS = { newest: '12.9.0', older: '10.3.0' } as const;

/** Fetches one version of NestJS with its Kafka transport. Returns the folder of its packages. */
export async function fetchNestjs(age: keyof typeof NESTJS): Promise<string> {
  const version = NESTJS[age];
  const own = ['common', 'core', 'microservices'].map(name => `@nestjs/${name}@${version}`);
  const others = ['kafkajs@2.2.4', 'reflect-metadata@0.2.2', 'rxjs@7.8.2'];
  return npmPackages(join(toolsDirectory, 'nestjs', version), [...own, ...others]);
}

/** Fetches Platformatic's client. Returns the folder of its packages. */
export function fetchPlatformaticKafka(): Promise<string> {
  const version = '2.20.0';
  return npmPackages(join(toolsDirectory, 'platformatic-kafka', version), [`@platformatic/kafka@${version}`]);
}

/**
 * Fetches Confluent's JavaScript client, and compiles it for this Node, which takes two minutes. Its prebuilt library is
 * not in npm's registry. Returns the folder of its packages.
 */
export async function fetchConfluentJavaScript(): Promise<string> {
  const [name, version] = ['@confluentinc/kafka-javascript', '1.11.1'];
  const path = join(toolsDirectory, 'confluent-javascript', `${version}-node-${process.versions.modules}`);
  const folder = await preparedFolder(path, async () => {
    const cwd = join(await npmPackages(join(path, 'client'), [`${name}@${version}`]), name);
    // A static build would download the sources of OpenSSL and others. Without optimization it compiles much sooner.
    const env = { ...process.env, CKJS_LINKING: 'dynamic', CFLAGS: '-O0 -g0', CXXFLAGS: '-O0 -g0' };
    // A machine's npmrc may name the headers of another Node, and would win over an option of node-gyp.
    const args = [
      'run',
      `--nodedir=${dirname(dirname(process.execPath))}`,
      'install',
      '--',
      '--build-from-source',
    ];
    await runCommand('npm', args, { cwd, env, timeoutMs: 600_000 });
  });
  return join(folder, 'client/node_modules');
}

/** Fetches the JavaScript clients of a schema registry. Returns the folder of their packages. */
export function fetchRegistryClients(): Promise<string> {
  const packages = [
    '@confluentinc/schemaregistry@1.10.1',
    '@kafkajs/confluent-schema-registry@4.1.0',
    'kafkajs@2.2.4',
  ];
  const edition = createHash('sha256').update(packages.join()).digest('hex').slice(0, 16);
  return npmPackages(join(toolsDirectory, 'registry-clients'), packages, `-${edition}`);
}

export async function npmPackages(
  folder: string,
  packages: readonly string[],
  edition = '',
): Promise<string> {
  const flags = ['--no-audit', '--no-fund', '--ignore-scripts', '--legacy-peer-deps', '--prefer-offline'];
  const fill = async () => {
    writeFileSync(join(folder, 'package.json'), '{"private":true}');
    await runCommand('npm', ['install', ...flags, ...packages], { cwd: folder, timeoutMs: 400_000 });
  };
  return join(await preparedFolder(folder, fill, edition), 'node_modules');
}
