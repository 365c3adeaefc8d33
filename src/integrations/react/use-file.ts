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
 * Returns a URL for a file. The URL is released when the component unmounts or shows another file.
 * The result's `state` is `'loading'`, `'ready'`, `'not uploaded yet'`,
 * `'waiting for the network'`, `'deleted'` or `'failed'`.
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
  // When `file` changes, the component renders before the effect has run, so `last` still has the
  // former file. That one must not be shown.
  return last !== undefined && last.files === files && last.name === name
    ? last.shown
    : { state: 'loading' }
}

/**
 * The unsent files of this device, each with its progress and, if its upload was refused, the
 * reason.
 *
 * @example const isSending = useUploads(files).unsent.length > 0
 */
export function useUploads(files: Pick<Files, 'uploads'> | undefined): Uploads {
  return useLive(files?.uploads(), noUploads)
}
