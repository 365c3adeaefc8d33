/**
 * This file writes metrics in the text format of Prometheus, version 0.0.4. A `Sample` is one line
 * of a metric. Its `suffix` is appended to the metric's name, such as `_bucket` in a histogram.
 */
export type Sample = readonly [
  labels: Readonly<Record<string, string>>,
  value: number,
  suffix?: string
]

/** One metric with its samples. `name` gets the prefix `dynamesh_`. */
export function metric(
  name: string,
  type: 'counter' | 'gauge' | 'histogram',
  help: string,
  samples: number | readonly Sample[]
): string {
  const all: readonly Sample[] = typeof samples === 'number' ? [[{}, samples]] : samples
  const lines = all.map(([labels, value, suffix = '']) => {
    const pairs = Object.entries(labels).map(
      ([label, text]) => `${label}="${text.replaceAll(/["\\]/g, '\\$&').replaceAll('\n', '\\n')}"`
    )
    return `dynamesh_${name}${suffix}${pairs.length === 0 ? '' : `{${pairs.join()}}`} ${value}\n`
  })
  return `# HELP dynamesh_${name} ${help}\n# TYPE dynamesh_${name} ${type}\n${lines.join('')}`
}

/** A sample for each value of one label. */
export function by(
  label: string,
  values: Iterable<readonly [string | number, number]>
): readonly Sample[] {
  return Array.from(values, ([text, value]) => [{ [label]: String(text) }, value])
}

/**
 * A sample for each of `values`, also if it has no count yet: Prometheus sees the first increase of
 * a counter only if the counter was there with 0.
 */
export function countsBy(
  label: string,
  values: readonly string[],
  counts: ReadonlyMap<string, number>
): readonly Sample[] {
  return by(
    label,
    values.map(value => [value, counts.get(value) ?? 0])
  )
}
