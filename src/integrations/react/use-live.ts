/** The value of a `Live` in a component, which renders again when the value changes. */
import { useSyncExternalStore } from 'react'
import type { Live } from '../../store/support/live.ts'

export const neverChanges = (): (() => void) => (): void => undefined

export function useLive<Value>(live: Live<Value> | undefined, absent: Value): Value {
  return useSyncExternalStore(
    live?.subscribe ?? neverChanges,
    live?.snapshot ?? (() => absent),
    () => absent
  )
}
