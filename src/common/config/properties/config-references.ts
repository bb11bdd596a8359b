import { join, posix, resolve } from 'node:path';
import { parsePropertiesFile, readableEntries } from './properties-file.ts';
import { strictText } from './text-encoding.ts';

/** The machine that a configuration is read on. */
export interface ConfigMachine {
  readonly environment: Readonly<Record<string, string | undefined>>;
  /** Throws if there is no such file. The path is absolute. */
  readFile(path: string): Uint8Array;
  /** Whether there is a file or directory. The path is absolute. */
  has(path: string): boolean;
}

export type Resolved =
  | { readonly ok: true; readonly text: string; readonly warning: string | undefined }
  | { readonly ok: false; readonly problem: string };

type ProviderKind = 'env' | 'file' | 'directory';

interface Provider {
  readonly kind: ProviderKind;
  /** The parameters that limit what may be read: `allowlist.pattern` of variables, `allowed.paths` of files. */
  readonly allowed: string | undefined;
}

/** Apache Kafka's classes, by the last part of their names. */
const PROVIDER_CLASSES: ReadonlyMap<string, ProviderKind> = new Map([
  ['EnvVarConfigProvider', 'env'],
  ['FileConfigProvider', 'file'],
  ['DirectoryConfigProvider', 'directory'],
]);

/** `${provider:path:key}` or `${provider:key}`. */
const REFERENCE = /\$\{([^}:]*):(?:([^}]*):)?([^}]*)\}/g;

const BUILT_IN_PROVIDERS: readonly string[] = ['env', 'file', 'directory'];

/** Whether the text contains something of the form of a reference. */
export function hasReference(text: string): boolean {
  return text.search(REFERENCE) >= 0;
}

/**
 * Replaces references to external values, as Apache Kafka's config providers do: `${env:NAME}`, `${file:PATH:KEY}` for
 * a key of a properties file, `${directory:PATH:FILE}` for the content of a file. These three need no
 * `config.providers`; others may be named there, with one of Apache Kafka's classes. `${file:PATH}` is the content of
 * the file.
 *
 * Dynamic values come from clients. They may use only the providers that `config.providers` names in the node's file:
 * the right to alter configurations is no right to read every file of the machine.
 */
export class ConfigReferences {
  private readonly machine: Omit<ConfigMachine, 'has'>;
  private readonly workingDirectory: string;
  private readonly providers = new Map<string, Provider | { readonly unknownClass: string }>();
  private readonly forbidden: readonly string[];

  /** `textOf` gives the text of a key of the node's file. `origin` is the origin of the values to resolve. */
  constructor(
    machine: Omit<ConfigMachine, 'has'>,
    workingDirectory: string,
    textOf: (key: string) => string | undefined,
    origin: 'file' | 'dynamic' = 'file',
  ) {
    this.machine = machine;
    this.workingDirectory = workingDirectory;
    const named = (textOf('config.providers') ?? '').split(',').map(name => name.trim());
    this.forbidden = origin === 'file' ? [] : BUILT_IN_PROVIDERS.filter(name => !named.includes(name));
    for (const name of new Set([...BUILT_IN_PROVIDERS, ...named.filter(each => each !== '')])) {
      const className = textOf(`config.providers.${name}.class`);
      const kind =
        className === undefined
          ? (name as ProviderKind)
          : PROVIDER_CLASSES.get(className.slice(className.lastIndexOf('.') + 1));
      if (kind === undefined || !BUILT_IN_PROVIDERS.includes(kind)) {
        this.providers.set(name, { unknownClass: className ?? '(none)' });
        continue;
      }
      const parameter = kind === 'env' ? 'allowlist.pattern' : 'allowed.paths';
      this.providers.set(name, { kind, allowed: textOf(`config.providers.${name}.param.${parameter}`) });
    }
  }

  resolve(text: string): Resolved {
    if (!text.includes('${')) return { ok: true, text, warning: undefined };
    let problem: string | undefined;
    let warning: string | undefined;
    const resolved = text.replace(
      REFERENCE,
      (reference, name: string, path: string | undefined, key: string) => {
        const provider = this.providers.get(name);
        if (provider === undefined) {
          warning = `${reference} is taken as it is: config.providers names no ${name}`;
          return reference;
        }
        try {
          return this.lookUp(name, provider, path, key);
        } catch (error) {
          problem ??= `${reference}: ${(error as Error).message}`;
          return reference;
        }
      },
    );
    const [, variable] = /\$\{([^}:]*)\}/.exec(resolved) ?? [];
    if (variable !== undefined) {
      warning = `\${${variable}} is taken as it is; the variable of the environment is \${env:${variable}}`;
    }
    return problem === undefined ? { ok: true, text: resolved, warning } : { ok: false, problem };
  }

  /** Gives each reference to a file the path that `move` returns for that file. It reads nothing. */
  withMovedFiles(text: string, move: (path: string) => string): string {
    return text.replace(REFERENCE, (reference, name: string, path: string | undefined, key: string) => {
      const provider = this.providers.get(name);
      if (provider === undefined || 'unknownClass' in provider || provider.kind === 'env') return reference;
      if (provider.kind === 'file')
        return path === undefined ? `\${${name}:${move(key)}}` : `\${${name}:${move(path)}:${key}}`;
      const moved = move(posix.join(path ?? '', key));
      return `\${${name}:${posix.dirname(moved)}:${posix.basename(moved)}}`;
    });
  }

  /** Puts `standIn` in the place of each reference that cannot be resolved on this machine. */
  withStandIns(text: string, standIn: string): string {
    return text.replace(REFERENCE, reference => (this.resolve(reference).ok ? reference : standIn));
  }

  private lookUp(
    name: string,
    provider: Provider | { readonly unknownClass: string },
    path: string | undefined,
    key: string,
  ): string {
    if (this.forbidden.includes(name)) {
      throw new Error(`config.providers in the file of this node does not name ${name}`);
    }
    if ('unknownClass' in provider) {
      const classes = [...PROVIDER_CLASSES.keys()].join(', ');
      throw new Error(`config.providers.${name}.class is ${provider.unknownClass}; it can be ${classes}`);
    }
    const { kind, allowed } = provider;
    if (kind === 'env') {
      const value = this.machine.environment[key];
      const isAllowed = allowed === undefined || new RegExp(`^(?:${allowed})$`).test(key);
      if (!isAllowed) throw new Error(`config.providers.${name}.param.allowlist.pattern leaves ${key} out`);
      if (path !== undefined) throw new Error('a variable has no path');
      if (value === undefined) throw new Error(`the environment has no variable ${key}`);
      return value;
    }
    const file = resolve(this.workingDirectory, kind === 'directory' ? join(path ?? '', key) : (path ?? key));
    const folders = allowed?.split(',').map(each => resolve(this.workingDirectory, each.trim()));
    if (folders !== undefined && !folders.some(each => file === each || file.startsWith(join(each, '/')))) {
      throw new Error(`config.providers.${name}.param.allowed.paths leaves ${file} out`);
    }
    const content = this.read(file);
    if (kind === 'directory' || path === undefined) return strictText(content).trim();
    const entry = readableEntries(parsePropertiesFile(file, content)).findLast(each => each.key === key);
    if (entry === undefined) throw new Error(`${file} has no key ${key}`);
    return entry.value;
  }

  private read(file: string): Uint8Array {
    try {
      return this.machine.readFile(file);
    } catch (error) {
      const { code, message } = error as { code?: string; message: string };
      throw new Error(code === 'ENOENT' ? `there is no file ${file}` : message);
    }
  }
}
