/** React's hooks for files. */
import { useEffect, useState } from 'react'
import type { FileReference } from '../../files/reference.ts'
import type { Files, FileView, Uploads } from '../../files/types.ts'
import { useLive } from './use-live.ts'

const noUploads: Uploads = { unsent: [], error: undefined }

/** What `useFile` returns. */
export interface ShownFile extends FileView {
  /** For `src` or `href`, when the file is ready. */
  readonly url?: string
}

/**
 * A URL for a file. It is released when the component unmounts or shows another file. Its `state`
 * is `'loading'`, `'ready'`, `'not uploaded yet'`, `'waiting for the network'`, `'deleted'` or
 * `'failed'`.
 *
 * @example const { url, state } = useFile(files, photo)
 */
export function useFile(
  files: Pick<Files, 'live'> | undefined,
  file: FileReference | null | undefined
): ShownFile {
  const name = JSON.stringify(file)
  const [last, setLast] = useState<{ files: typeof files; name: string; shown: ShownFile }>()
  useEffect(() => {
    if (files === undefined || file === undefined || file === null) return undefined
    let url: string | undefined
    const unsubscribe = files.live(file).subscribe(view => {
      if (url !== undefined) URL.revokeObjectURL(url)
      url = view.blob && URL.createObjectURL(view.blob)
      setLast({ files, name, shown: { ...view, ...(url && { url }) } })
    })
    return () => {
      unsubscribe()
      if (url !== undefined) URL.revokeObjectURL(url)
      setLast(undefined)
    }
  }, [files, name])
  // The render that brings another file must not show the former one.
  return last !== undefined && last.files === files && last.name === name
    ? last.shown
    : { state: 'loading' }
}

/**
 * The unsent files of this device, with their progress and their refusals.
 *
 * @example const isSending = useUploads(files).unsent.length > 0
 */
export function useUploads(files: Pick<Files, 'uploads'> | undefined): Uploads {
  return useLive(files?.uploads(), noUploads)
}
