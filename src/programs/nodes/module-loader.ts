import { extname, resolve } from 'node:path';
import { pathToFileURL } from 'node:url';
import type { Logger } from '../../common/base/logger.ts';
import type { BrokerKeyName } from '../../common/config/keys/broker-keys.ts';
import { formatConfigMessage } from '../../common/config/config-message.ts';
import type { KafkaConfig } from '../../common/config/kafka-config.ts';
import type { AlterConfigPolicy, CreateTopicPolicy, Policies } from '../../broker/controller/policies.ts';
import type { LoadedModule } from '../../broker/access/modules/module-calls.ts';
import type { SecurityModules } from '../../broker/access/modules/security-modules.ts';
import { createRunWithin } from '../../common/runtime/node/run-within.ts';
import type { Runtime } from '../../common/runtime/runtime.ts';
import { ToolError } from '../../common/base/tool-error.ts';
import { within } from '../../common/runtime/waits.ts';

/** The timeout for loading a module. */
const LOAD_MAX_MS = 10_000;
const TYPESCRIPT: ReadonlySet<string> = new Set(['.ts', '.mts', '.cts']);

/** The function that the default export of a module must have. */
interface Method {
  readonly name: string;
  readonly parameter: string;
  /** Defined if the function must be synchronous: how it refuses. */
  readonly refusal?: string;
}

const VALIDATE: Method = { name: 'validate', parameter: 'metadata', refusal: 'throw to refuse' };
const SECURITY_METHODS: ReadonlyMap<string, Method> = new Map<BrokerKeyName, Method>([
  ['password.module', { name: 'check', parameter: 'login' }],
  ['principal.module', { name: 'map', parameter: 'login' }],
  ['authorizer.module', { name: 'authorize', parameter: 'request', refusal: 'return true or false' }],
]);

/** The user's modules of a node. */
export interface NodeModules {
  readonly policies: Policies | undefined;
  readonly securityModules: SecurityModules | undefined;
}

/**
 * Loads the modules that the configuration names; policies only if the node is a controller. Throws `ToolError` for an
 * unusable module, because the node must not run without the configured rules.
 */
export async function loadModules(
  runtime: Runtime,
  logger: Logger,
  config: KafkaConfig,
  workingDirectory: string,
): Promise<NodeModules> {
  const load = async (key: string, method: Method): Promise<LoadedModule<unknown> | undefined> => {
    const file = config.unchecked.text(key);
    if (!file) return undefined;
    if (method === VALIDATE && !config.processRoles.has('controller')) {
      logger.warn('a policy is not loaded, because this node is no controller', { key, file });
      return undefined;
    }
    const path = resolve(workingDirectory, file);
    try {
      const module = await loadModule(runtime, path, method);
      logger.info(method === VALIDATE ? 'loaded a policy' : 'loaded a module', { key, path });
      return { key, path, module };
    } catch (error) {
      if (!(error instanceof UnusableModuleError)) throw error;
      const message = `${path}: ${error.message}`;
      throw new ToolError(formatConfigMessage({ key, source: config.unchecked.source(key), message }));
    }
  };
  const createTopic = (await load('create.topic.policy', VALIDATE))?.module as CreateTopicPolicy | undefined;
  const alterConfig = (await load('alter.config.policy', VALIDATE))?.module as AlterConfigPolicy | undefined;
  const hasPolicy = createTopic !== undefined || alterConfig !== undefined;
  const policies = hasPolicy ? { createTopic, alterConfig, runWithin: createRunWithin() } : undefined;

  const modules: LoadedModule<unknown>[] = [];
  for (const key of config.names()) {
    const method = SECURITY_METHODS.get(
      key.replace(/^listener\.name\.[^.]+\.(?=password\.|principal\.)/, ''),
    );
    const loaded = method && (await load(key, method));
    if (loaded !== undefined) modules.push(loaded);
  }
  if (modules.length === 0) return { policies, securityModules: undefined };
  const { SecurityModules } = await import('../../broker/access/modules/security-modules.ts');
  const surroundings = { runtime, logger, runWithin: createRunWithin() };
  return { policies, securityModules: new SecurityModules(modules, surroundings, config) };
}

class UnusableModuleError extends Error {}

async function loadModule(runtime: Runtime, path: string, method: Method): Promise<unknown> {
  const stat = runtime.disk.statSync(path);
  if (stat === undefined || stat.isDirectory) {
    const what = stat === undefined ? 'there is no such file' : 'this is a directory, not a file';
    throw new UnusableModuleError(`${what}; a relative path is relative to where the server is started`);
  }
  if (TYPESCRIPT.has(extname(path)) && !process.features.typescript) {
    throw new UnusableModuleError(
      'this Node is built or started without support for TypeScript: compile the module to JavaScript',
    );
  }
  const { default: module } = await importWithin(runtime, path);
  const { name, parameter, refusal } = method;
  if (module === undefined) {
    throw new UnusableModuleError(
      `it has no default export: write \`export default { ${name}(${parameter}) { ... } }\``,
    );
  }
  const found = (module as Record<string, unknown> | null)?.[name];
  if (typeof found === 'function') {
    if (refusal === undefined || found.constructor.name !== 'AsyncFunction') return module;
    throw new UnusableModuleError(`its ${name}() is async; it must be synchronous, and ${refusal}`);
  }
  const hint =
    typeof module === 'function' ? '; of a class, export an instance: `export default new X()`' : '';
  throw new UnusableModuleError(`its default export has no function ${name}(${parameter})${hint}`);
}

async function importWithin(runtime: Runtime, path: string): Promise<{ default?: unknown }> {
  let loaded: unknown;
  try {
    loaded = await within(runtime.timers, LOAD_MAX_MS, import(pathToFileURL(path).href));
  } catch (error) {
    throw new UnusableModuleError(`it cannot be loaded: ${reasonOf(error, path)}`);
  }
  if (loaded === undefined) {
    throw new UnusableModuleError(`it has not loaded within ${LOAD_MAX_MS / 1000} s: what does it wait for?`);
  }
  return loaded as { default?: unknown };
}

function reasonOf(error: unknown, path: string): string {
  const text = String(error);
  const isCommonJs = error instanceof SyntaxError && /\b(export|import)\b/.test(text) && path.endsWith('.js');
  const hint =
    '; Node takes a .js file for CommonJS unless a package.json beside it has "type": "module": name it .mjs';
  return isCommonJs ? `${text}${hint}` : text;
}
