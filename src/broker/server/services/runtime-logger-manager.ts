import {
  LOGGER_LEVELS,
  type LoggerLevel,
  type LoggingController,
  ROOT_LOGGER,
} from '../../../common/base/logging-controller.ts';
import { type DescribedConfig, ConfigSourceCode } from '../../controller/configs/config-describer.ts';
import { ConfigOperation } from '../../controller/configs/configuration-control-manager.ts';
import { Errors, invalidRequest, KafkaError } from '../../../common/protocol/errors.ts';
import type { IncrementalAlterConfigsRequest } from '../../../common/protocol/messages/44-incremental-alter-configs.ts';

type AlteredResource = IncrementalAlterConfigsRequest['resources'][number];

/**
 * Lets clients read and change the log levels of this node (KIP-412): the resource type is BROKER_LOGGER, the resource
 * name is the node id, the keys are logger names, and the values are levels. The levels are not part of the metadata.
 * Each node has its own, and loses the changes when it stops.
 */
export class RuntimeLoggerManager {
  private readonly nodeId: number;
  private readonly logging: LoggingController;

  constructor(nodeId: number, logging: LoggingController) {
    this.nodeId = nodeId;
    this.logging = logging;
  }

  /** Returns the levels of all loggers. Throws INVALID_REQUEST if `resourceName` is not the id of this node. */
  describe(resourceName: string): DescribedConfig[] {
    this.checkNodeId(resourceName);
    return Array.from(this.logging.all(), ([name, value]) => ({
      name,
      value,
      source: ConfigSourceCode.DYNAMIC_BROKER_LOGGER_CONFIG,
      readOnly: false,
      isSensitive: false,
      type: 0,
      documentation: '',
      synonyms: [],
    }));
  }

  /**
   * Applies one resource of IncrementalAlterConfigs, completely or not at all. Throws INVALID_CONFIG for an unknown
   * logger or level, and INVALID_REQUEST for unsupported operations.
   */
  alter({ resourceName, configs }: AlteredResource, validateOnly: boolean): void {
    checkAlterations(configs);
    this.checkNodeId(resourceName);
    for (const { name, configOperation, value } of configs) this.checkLevel(name, configOperation, value);
    if (validateOnly) return;
    for (const { name, configOperation, value } of configs) {
      const from = this.logging.effectiveLevel(name);
      if (configOperation === ConfigOperation.SET) this.logging.setLevel(name, value as LoggerLevel);
      else this.logging.unsetLevel(name);
      const to = this.logging.effectiveLevel(name);
      this.logging.root.warn('a logger has another level now', { name, from, to });
    }
  }

  private checkNodeId(resourceName: string): void {
    // Apache Kafka uses Integer.parseInt, so it accepts 01 and +1 as the node id 1.
    if (!/^[+-]?\d{1,10}$/.test(resourceName)) {
      throw invalidRequest(`the loggers of a node go by its id, and '${resourceName}' is none`);
    }
    if (Number(resourceName) !== this.nodeId) {
      throw invalidRequest(
        `this is node ${this.nodeId}: it has its own loggers, not those of ${resourceName}`,
      );
    }
  }

  private checkLevel(name: string, operation: number, value: string | null): void {
    if (operation === ConfigOperation.APPEND || operation === ConfigOperation.SUBTRACT) {
      throw invalidRequest('a level is no list: set it or delete it');
    }
    if (operation !== ConfigOperation.SET && operation !== ConfigOperation.DELETE) {
      throw invalidRequest(`there is no configuration operation ${operation}`);
    }
    if (!this.logging.exists(name)) {
      throw new KafkaError(Errors.INVALID_CONFIG, `there is no logger '${name}'`);
    }
    if (operation === ConfigOperation.DELETE) {
      if (name === ROOT_LOGGER) throw invalidRequest('the root logger always has a level: set another one');
      return;
    }
    if (!LOGGER_LEVELS.some(level => level === value)) {
      throw new KafkaError(
        Errors.INVALID_CONFIG,
        `${name} cannot have the level '${value}': the levels are ${LOGGER_LEVELS.join(', ')}`,
      );
    }
  }
}

/** Throws INVALID_REQUEST for a duplicate key, and for null where a value is required. */
function checkAlterations(configs: AlteredResource['configs']): void {
  const seen = new Set<string>();
  for (const { name } of configs) {
    if (seen.has(name)) throw invalidRequest(`${name} is in the request twice`);
    seen.add(name);
  }
  for (const { name, configOperation, value } of configs) {
    if (value === null && configOperation !== ConfigOperation.DELETE) {
      throw invalidRequest(`${name} cannot be set to null: delete it instead`);
    }
  }
}
