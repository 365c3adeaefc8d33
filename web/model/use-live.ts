/** A changing value of the library as Preact state. */
import type { Live } from 'dynamesh'
import { useEffect, useState } from 'preact/hooks'

export function useLive<Value>(live: Live<Value>): Value {
  const [value, setValue] = useState(live.snapshot)
  useEffect(() => live.subscribe(setValue), [live])
  return value
}
