import { type ASTNode, Environment } from '@marcbachmann/cel-js';
import type { RE2JS } from 're2js';
import { ToolError } from '../../common/base/tool-error.ts';

const CHARACTERS_MAX = 4_000;
const LIMITS = { maxAstNodes: 500, maxDepth: 50, maxListElements: 200, maxMapEntries: 200 };
const PATTERN_SIZE_MAX = 1_000;

/** The work that one record may take. A step is one operation, or eight characters of an operand. */
const STEPS_MAX = 1_000_000;
const ELEMENT_STEPS = 10;
const ERROR_STEPS = 100;
const TIME_ZONE_STEPS = 5_000;

/** Left out are functions whose work or result is not linear in their operands, and `cel.bind`. */
const FUNCTIONS = new Set(
  (
    'has size all exists exists_one filter map contains startsWith endsWith regex indexOf substring split trim ' +
    'lowerAscii upperAscii int uint double string bool bytes dyn type timestamp duration getFullYear getMonth getDate ' +
    'getDayOfMonth getDayOfWeek getDayOfYear getHours getMinutes getSeconds getMilliseconds'
  ).split(' '),
);

const VARIABLES = {
  key: 'dyn',
  value: 'dyn',
  headers: 'map<string, dyn>',
  partition: 'int',
  offset: 'int',
  timestamp: 'int',
} as const;

export type VariableName = keyof typeof VARIABLES;

/** The result of {@link Expression.test} if it is neither true nor false. */
export interface ExpressionFailure {
  readonly reason: string;
  /** The expression was given up; it might have been true. */
  readonly isTooCostly: boolean;
}

const TOO_COSTLY = { reason: `the expression takes more than ${STEPS_MAX} steps`, isTooCostly: true };
const NOT_BOOLEAN = { reason: 'the expression gives neither true nor false', isTooCostly: false };

/** A condition in the Common Expression Language. It is interpreted, and its work for one record is limited. */
export class Expression {
  /** The expression calls `has()`, which gives false, and no error, for a value that could not be parsed. */
  callsHas = false;
  /** For each variable, the fields that are read of it. An empty path stands for all of it. */
  private readonly paths = new Map<string, (readonly string[])[]>();
  private readonly patterns = new Map<string, RE2JS>();
  private readonly program: ReturnType<Environment['parse']>;
  private readonly outOfSteps = new Error(TOO_COSTLY.reason);
  private stepsLeft = 0;

  /** Rejects with `ToolError`. */
  static async compile(source: string): Promise<Expression> {
    return new Expression(source, source.includes('regex') ? (await import('re2js')).RE2JS : undefined);
  }

  private constructor(source: string, regexes: typeof RE2JS | undefined) {
    try {
      if (source.length > CHARACTERS_MAX) throw new Error(`It has more than ${CHARACTERS_MAX} characters.`);
      this.program = this.environment().parse(source);
      this.prepare(this.program.ast, undefined, regexes);
      const { error, type } = this.program.check();
      if (error !== undefined) throw error;
      if (type !== 'bool' && type !== 'dyn') throw new Error(`It must give true or false, not a ${type}.`);
    } catch (error) {
      const { message, code } = error as Error & { code?: string };
      const advice =
        code === 'unknown_variable' ? `\nThe variables are ${Object.keys(VARIABLES).join(', ')}.` : '';
      throw new ToolError(`The expression cannot be used: ${message}${advice}`);
    }
  }

  uses(variable: VariableName): boolean {
    return this.paths.has(variable);
  }

  /** The paths of the fields that the expression reads of a variable; `undefined` if it needs the whole variable. */
  pathsIn(variable: VariableName): readonly (readonly string[])[] | undefined {
    const paths = this.paths.get(variable);
    return paths?.every(path => path.length > 0) ? paths : undefined;
  }

  /** `variables` must have the variables that the expression {@link uses}. */
  test(variables: Record<VariableName, unknown>): boolean | ExpressionFailure {
    this.stepsLeft = STEPS_MAX;
    // A missing field is an error in CEL, and a stack trace would cost more than all else that a record needs.
    const { stackTraceLimit } = Error;
    Error.stackTraceLimit = 0;
    try {
      const result: unknown = this.program(variables);
      return typeof result === 'boolean' ? result : NOT_BOOLEAN;
    } catch (error) {
      const { summary, message } = error as Error & { summary?: string };
      return this.stepsLeft < 0
        ? TOO_COSTLY
        : { reason: (summary ?? message).slice(0, 200), isTooCostly: false };
    } finally {
      Error.stackTraceLimit = stackTraceLimit;
    }
  }

  private environment(): Environment {
    const environment = new Environment({ limits: LIMITS, homogeneousAggregateLiterals: false });
    for (const [name, type] of Object.entries(VARIABLES)) environment.registerVariable(name, type);
    environment.registerFunction('string.regex(string): bool', (text: string, pattern: string) => {
      const regex = this.patterns.get(pattern)!;
      this.charge(text.length * Math.ceil(regex.programSize() / 32));
      return regex.test(text);
    });
    // The numbers of JSON are doubles, and CEL itself has no arithmetic between a double and an integer.
    for (const [operator, apply] of Object.entries(ARITHMETIC)) {
      environment.registerOperator(`double ${operator} int: dyn`, apply);
      environment.registerOperator(`int ${operator} double: dyn`, apply);
    }
    return environment;
  }

  /**
   * Checks the calls below `node`, notes its variables, and makes it count its steps. `picked` has the names of the
   * fields that are picked from the node's result; it is `undefined` if nothing is picked, and the result is an
   * operand.
   */
  private prepare(
    node: ASTNode,
    picked: readonly string[] | undefined,
    regexes: typeof RE2JS | undefined,
  ): void {
    if (node.op === 'id') this.paths.set(node.args, [...(this.paths.get(node.args) ?? []), picked ?? []]);
    let steps = 1;
    if (node.op === 'call' || node.op === 'rcall') {
      const [name] = node.args;
      const [first] = node.args.at(-1) as ASTNode[];
      if (name === 'matches')
        throw new Error('matches() can take unlimited time. Write text.regex("pattern").');
      if (!FUNCTIONS.has(name))
        throw new Error(`There is no function ${name}. There are ${[...FUNCTIONS].join(', ')}.`);
      if (name === 'regex' || name === 'duration') {
        if (first?.op !== 'value' || typeof first.args !== 'string')
          throw new Error(`${name}() needs text in quotes.`);
        if (name === 'regex') this.patterns.set(first.args, compiledPattern(regexes!, first.args));
      }
      this.callsHas ||= name === 'has';
      if (name.startsWith('get') && first !== undefined) steps = TIME_ZONE_STEPS;
    }
    const children = node.op === 'value' ? [] : [node.args].flat(3).filter(each => typeof each === 'object');
    for (const [index, child] of (children as ASTNode[]).entries()) {
      this.prepare(child, index === 0 ? pickedBy(node, picked) : undefined, regexes);
    }
    // Picking a field or an element costs nothing, however large the rest is.
    const isFree = picked !== undefined || (node.op === 'value' && node.end - node.start < 32);
    if (!isFree) this.meter(node, steps);
  }

  /**
   * The library has no hook for costs, so the method by which it evaluates a node is wrapped. The library assigns a
   * faster method at the first call; the setter keeps the wrapper in place.
   */
  private meter(node: ASTNode, steps: number): void {
    type Evaluate = (evaluator: unknown, node: unknown, context: unknown) => unknown;
    let evaluate = (node as unknown as { evaluate: Evaluate }).evaluate;
    const metered: Evaluate = (evaluator, self, context) => {
      this.charge(steps);
      try {
        const result = evaluate.call(node, evaluator, self, context);
        this.chargeSize(result);
        return result;
      } catch (error) {
        this.stepsLeft -= ERROR_STEPS;
        throw error;
      }
    };
    Object.defineProperty(node, 'evaluate', {
      get: () => metered,
      set: (faster: Evaluate) => {
        evaluate = faster;
      },
    });
  }

  private charge(steps: number): void {
    this.stepsLeft -= steps;
    if (this.stepsLeft < 0) throw this.outOfSteps;
  }

  /** The operation that gets a value may read all of it. */
  private chargeSize(value: unknown): void {
    if (typeof value === 'string' || value instanceof Uint8Array) this.charge(value.length >> 3);
    else if (typeof value === 'object' && value !== null) {
      for (const each of value instanceof Map || Array.isArray(value)
        ? value.values()
        : Object.values(value)) {
        this.charge(ELEMENT_STEPS);
        this.chargeSize(each);
      }
    }
  }
}

/** The names that `node`, and then its parents, pick from its first child; `undefined` if it does not pick. */
function pickedBy(node: ASTNode, above: readonly string[] = []): readonly string[] | undefined {
  if (node.op === '.') return [node.args[1], ...above];
  if (node.op !== '[]') return undefined;
  const [, index] = node.args;
  return index.op === 'value' && typeof index.args === 'string' ? [index.args, ...above] : [];
}

function compiledPattern(regexes: typeof RE2JS, pattern: string): RE2JS {
  const regex = regexes.compile(pattern);
  if (regex.programSize() > PATTERN_SIZE_MAX) throw new Error('The pattern of regex() is too large.');
  return regex;
}

type Numeric = number | bigint;

/** Whole numbers are computed exactly. */
function mixed(exact: (a: bigint, b: bigint) => bigint, rounded: (a: number, b: number) => number) {
  const isWhole = (value: Numeric): boolean => typeof value === 'bigint' || Number.isSafeInteger(value);
  return (a: Numeric, b: Numeric): Numeric =>
    isWhole(a) && isWhole(b) ? exact(BigInt(a), BigInt(b)) : rounded(Number(a), Number(b));
}

const ARITHMETIC: Readonly<Record<string, (a: Numeric, b: Numeric) => Numeric>> = {
  '+': mixed(
    (a, b) => a + b,
    (a, b) => a + b,
  ),
  '-': mixed(
    (a, b) => a - b,
    (a, b) => a - b,
  ),
  '*': mixed(
    (a, b) => a * b,
    (a, b) => a * b,
  ),
  '%': mixed(
    (a, b) => a % b,
    (a, b) => a % b,
  ),
  '/': (a, b) => Number(a) / Number(b),
};
