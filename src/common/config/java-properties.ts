/** The variables from which Apache Kafka's virtual machine gets options, the weakest first. */
const OPTION_VARIABLES =
  `JAVA_TOOL_OPTIONS JDK_JAVA_OPTIONS KAFKA_HEAP_OPTS KAFKA_JVM_PERFORMANCE_OPTS KAFKA_GC_LOG_OPTS
  KAFKA_JMX_OPTS KAFKA_LOG4J_OPTS KAFKA_OPTS EXTRA_ARGS _JAVA_OPTIONS`.split(/\s+/);

/** The system properties that `-D` options in the environment set. The last value of a property counts. */
export function javaPropertiesOf(valueIn: (variable: string) => string | undefined): Map<string, string> {
  const properties = new Map<string, string>();
  for (const variable of OPTION_VARIABLES) {
    const text = valueIn(variable) ?? '';
    // Java reads quotes in its own variables. Kafka's scripts only split theirs at blanks.
    const words = variable.includes('JAVA')
      ? (text.match(/(?:"[^"]*"|'[^']*'|\S)+/g) ?? []).map(word => word.replace(/(["'])(.*?)\1/gs, '$2'))
      : text.split(/\s+/);
    for (const word of words) {
      const [, name, value] = /^-D([^=]+)=(.*)$/s.exec(word) ?? [];
      if (name !== undefined) properties.set(name, value!);
    }
  }
  return properties;
}
