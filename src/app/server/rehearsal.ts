/**
 * Keeps a rehearsed restore from deleting the real app's files. Ada restores last week's state into
 * a spare folder, and starts it with the app's variables, which name production's bucket. A photo
 * that she or an erasure deletes there would be gone for all users. Such a copy starts paused
 * (`platforms/nodejs/app/store.ts`), and deletes nothing until she resumes it.
 */
import { StoreError } from '../../dynamo/core/errors.ts'
import type { Peer } from '../../store/api/peer.ts'
import type { ExtendedStorage, FileStorage } from '../files/server/file-storage.ts'
import { standingFor } from '../files/server/wrapped-storage.ts'
import { pausedBy, pauseKey } from '../keys/action-keys.ts'

export function sparedInRehearsal(storage: FileStorage, peer: Peer): FileStorage {
  const guarded = (remove: (name: string) => Promise<void> | undefined) => async (name: string) => {
    const { texts } = await peer.get(pauseKey)
    if (texts.includes(pausedBy.rehearsal)) throw rehearsalError()
    await remove(name)
  }
  const guardedCalls = (extended: ExtendedStorage): ExtendedStorage =>
    overriding(extended, {
      delete: guarded(path => extended.delete(path)),
      abandon: guarded(path => extended.abandon(path)),
      eraseDeleted: guarded(user => extended.eraseDeleted?.(user))
    })
  return overriding(storage, {
    deleteGroup: standingFor(
      storage.deleteGroup,
      guarded(group => storage.deleteGroup(group))
    ),
    ...(storage.extended && { extended: guardedCalls(storage.extended) })
  })
}

/**
 * A spread would not do, because an app's own storage may be an instance of a class. Only the methods
 * of such a class are bound. Other functions keep their identity, which `wrapped-storage.ts` goes by.
 */
function overriding<Target extends object>(target: Target, calls: Partial<Target>): Target {
  return new Proxy(calls as Target, {
    has: (_, name) => name in calls || name in Object(target),
    get(_, name) {
      const found: unknown = Reflect.get(name in calls ? calls : Object(target), name)
      const isMethod =
        typeof found === 'function' && !(name in calls) && !Object.hasOwn(target, name)
      return isMethod ? (found.bind(target) as unknown) : found
    }
  })
}

const rehearsalError = (): StoreError =>
  new StoreError(
    'ERR_FORBIDDEN',
    'This restored copy deletes no file, because the real app may use the same storage. If it is ' +
      'to be the real app, run "dynamesh actions resume".',
    { outcome: 'none' }
  )
