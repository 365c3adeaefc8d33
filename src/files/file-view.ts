/**
 * Implements `files.live`: a value that a page subscribes to, with the file's bytes or the reason
 * why they are missing. It calls `get` again, with backoff, while the file is not uploaded yet or
 * the network is away.
 *
 * A page must stop showing a file that was deleted, and all files after a sign-out, which aborts
 * `forgotten`. So both events call `get` again, and its error replaces the bytes.
 */
import type { StoreError } from '../dynamo/core/errors.ts'
import { live, type Live } from '../store/support/live.ts'
import type { Deletions } from './deletions.ts'
import { diskError } from './device.ts'
import { isDeletedError } from './reference.ts'
import { pauseAfter } from './sender.ts'
import type { FileView } from './types.ts'

export function liveFile(
  path: string,
  get: (signal: AbortSignal) => Promise<Blob>,
  deletions: Deletions,
  { closed, forgotten }: { readonly closed: AbortSignal; readonly forgotten: AbortSignal }
): Live<FileView> {
  const load = async (set: (view: FileView) => void, unsubscribed: AbortSignal): Promise<void> => {
    const signal = AbortSignal.any([unsubscribed, closed])
    for (let failures = 1; !unsubscribed.aborted; failures++) {
      const view = await get(signal).then(
        (blob): FileView => ({ state: 'ready', blob }),
        (error: unknown) => failedView(diskError(error))
      )
      if (!unsubscribed.aborted) set(view)
      if (!isTransient(view)) return
      await pauseAfter(failures, signal)
    }
  }
  return live<FileView>({ state: 'loading' }, (set, unsubscribed) => {
    let loading: AbortController | undefined
    const reload = (): void => {
      loading?.abort()
      loading = new AbortController()
      void load(set, AbortSignal.any([unsubscribed, loading.signal]))
    }
    deletions.watch(path, reload, unsubscribed)
    forgotten.addEventListener('abort', reload, { signal: unsubscribed })
    reload()
  })
}

export function failedView(error: StoreError): FileView {
  if (isDeletedError(error)) return { state: 'deleted', error }
  if (error.code === 'ERR_NOT_FOUND') return { state: 'not uploaded yet', error }
  const isUnreachable = error.code === 'ERR_NETWORK' || error.code === 'ERR_NOT_ADMITTED'
  return { state: isUnreachable ? 'waiting for the network' : 'failed', error }
}

export function isTransient({ state }: FileView): boolean {
  return state === 'not uploaded yet' || state === 'waiting for the network'
}
