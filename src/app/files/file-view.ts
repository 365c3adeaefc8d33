/** A file as a live value, which tries again until the file is there. */
import type { StoreError } from '../../dynamo/core/errors.ts'
import { live, type Live } from '../../store/support/live.ts'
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
  const load = async (set: (view: FileView) => void, left: AbortSignal): Promise<void> => {
    const signal = AbortSignal.any([left, closed])
    for (let failures = 1; !left.aborted; failures++) {
      const view = await get(signal).then(
        (blob): FileView => ({ state: 'ready', blob }),
        (error: unknown) => failedView(diskError(error))
      )
      if (!left.aborted) set(view)
      if (!isPassing(view)) return
      await pauseAfter(failures, signal)
    }
  }
  return live<FileView>({ state: 'loading' }, (set, left) => {
    let loading: AbortController | undefined
    const loadAnew = (): void => {
      loading?.abort()
      loading = new AbortController()
      void load(set, AbortSignal.any([left, loading.signal]))
    }
    deletions.watch(path, loadAnew, left)
    forgotten.addEventListener('abort', loadAnew, { signal: left })
    loadAnew()
  })
}

export function failedView(error: StoreError): FileView {
  if (isDeletedError(error)) return { state: 'deleted', error }
  if (error.code === 'ERR_NOT_FOUND') return { state: 'not uploaded yet', error }
  const isAway = error.code === 'ERR_NETWORK' || error.code === 'ERR_NOT_ADMITTED'
  return { state: isAway ? 'waiting for the network' : 'failed', error }
}

export function isPassing({ state }: FileView): boolean {
  return state === 'not uploaded yet' || state === 'waiting for the network'
}
