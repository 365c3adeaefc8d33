/** Asks the browser to keep the data. Firefox asks its user, so the moment is the first write: then there is something to lose. */
import { toMapKey } from '../../core/bytes.ts'
import { presencePrefix } from '../input/key-input.ts'
import type { Run } from '../engine/run.ts'

/** Returns the function to call after each write. */
export function persistAtFirstWrite({ storage, events }: Run): (key: Uint8Array) => void {
  let isAsked = false
  const tell = (persistent: boolean): void => events.emit('storage:persistence', { persistent })
  return key => {
    if (isAsked || toMapKey(key).startsWith(presencePrefix)) return
    isAsked = true
    void storage.persist?.().then(tell, () => tell(false))
  }
}
