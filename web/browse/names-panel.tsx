/**
 * The lists of the cluster, or its keys of one part. The command finds them, and any other is
 * opened by its name.
 */
import { useEffect, useState } from 'preact/hooks'
import { errorWords } from '../model/error-words.ts'
import { keyOfBytes, keyOfText, type KeyName } from '../model/key-name.ts'
import { askNames, type NameKind, type NamesPage } from './command.ts'
import { NameRow } from './name-row.tsx'
import { PageButtons, usePaging } from '../view/pages.tsx'

interface NamesPanelProps {
  readonly kind: NameKind
  readonly open: KeyName | undefined
  readonly onOpen: (name: KeyName) => void
}

export function NamesPanel({ kind, open, onOpen }: NamesPanelProps) {
  const paging = usePaging<string>()
  const [readings, setReadings] = useState(0)
  const { page, problem } = useNames(kind, paging.cursor, readings)
  const [showsInternal, setShowsInternal] = useState(false)
  const all = (page?.names ?? []).map(bytes => keyOfBytes(Uint8Array.from(bytes)))
  const names = all.filter(({ text }) => showsInternal || !/^@|:@yjs|:\\@moved/.test(text))
  const title = kind === 'lists' ? 'Lists' : 'Keys'
  return (
    <section class='panel' aria-label={title}>
      <div class='panel-head'>
        <h2>{title}</h2>
        <button type='button' class='link-button' onClick={() => setReadings(readings + 1)}>
          Read again
        </button>
      </div>
      {kind === 'lists' && <ListForm onOpen={onOpen} />}
      {page === undefined && <p class='empty'>{problem ?? 'Reading…'}</p>}
      {page?.isWhole === true && all.length === 0 && (
        <p class='empty'>{page.next === undefined ? 'None.' : 'None on this page.'}</p>
      )}
      <ul class='keys'>
        {names.map(name => (
          <NameRow
            key={name.id}
            name={name.text}
            isOpen={name.id === open?.id}
            onOpen={() => onOpen(name)}
          />
        ))}
      </ul>
      {names.length < all.length && (
        <button type='button' class='link-button' onClick={() => setShowsInternal(true)}>
          Show {all.length - names.length} internal
        </button>
      )}
      {page?.isWhole === false && (
        <p class='fine'>Some may be missing: their servers did not answer.</p>
      )}
      <PageButtons paging={paging} next={page?.next} />
    </section>
  )
}

function useNames(
  kind: NameKind,
  after: string | undefined,
  readings: number
): { readonly page?: NamesPage; readonly problem?: string } {
  const [state, setState] = useState({})
  useEffect(() => {
    const ended = new AbortController()
    setState({})
    askNames(kind, after, ended.signal).then(
      page => ended.signal.aborted || setState({ page }),
      (error: unknown) =>
        ended.signal.aborted || setState({ problem: errorWords(error, false).message })
    )
    return () => ended.abort()
  }, [kind, after, readings])
  return state
}

function ListForm({ onOpen }: Pick<NamesPanelProps, 'onOpen'>) {
  const submit = (event: SubmitEvent): void => {
    event.preventDefault()
    onOpen(keyOfText(new FormData(event.target as HTMLFormElement).get('list') as string))
  }
  return (
    <form class='list-form' onSubmit={submit}>
      <input
        class='input'
        name='list'
        aria-label='Name of the list to open'
        placeholder='Open a list by its name'
        required
      />
    </form>
  )
}
