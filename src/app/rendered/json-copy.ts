/** Copies a value as a collection does. `structuredClone` refuses the proxies of Svelte and Vue. */
import { json } from '../../store/peer/collections/json-codec.ts'

export function jsonCopy<Value>(value: Value): Value {
  const codec = json<unknown>()
  return codec.decode(codec.encode(value)) as Value
}
