/**
 * A React app whose rows are controlled text fields, straight from a live list. It keeps no state
 * of its own for what is typed.
 */
import { createElement, memo, Suspense, useLayoutEffect, useState, type ChangeEvent } from 'react'
import { createRoot } from 'react-dom/client'
import {
  createPeer,
  record,
  text,
  type Entry,
  type PeerOptions
} from '../../../src/entry/browser-split.ts'
import { useEntries } from '../../../src/integrations/react/live-hooks.ts'

const options = JSON.parse(new URLSearchParams(location.search).get('options') ?? '') as PeerOptions
const peer = await createPeer(options)
const notes = () => peer.collection('notes', { of: record({ title: text() }) })

/**
 * What has happened, in order. `drawn` means that React has changed the page, and `frame` that the
 * browser is about to paint it.
 */
const log: {
  readonly what: 'called' | 'drawn' | 'frame' | 'answered' | 'loading'
  readonly detail: string
  readonly atMs: number
}[] = []
const note = (what: (typeof log)[number]['what'], detail = ''): void =>
  void log.push({ what, detail, atMs: performance.now() })

const Row = memo(function Row({
  entry: { id, value }
}: {
  readonly entry: Entry<{ readonly title: string }>
}) {
  useLayoutEffect(() => note('drawn', `${id} ${value.title}`))
  const onChange = ({ target: { value: title } }: ChangeEvent<HTMLInputElement>): void => {
    note('called', `${id} ${title}`)
    requestAnimationFrame(() => note('frame', `${id} ${title}`))
    void notes()
      .update(id, () => ({ title }))
      .then(() => note('answered', `${id} ${title}`))
  }
  return createElement('input', { 'aria-label': id, value: value.title, onChange })
})

function Rows({ limit }: { readonly limit: number }) {
  return useEntries(notes(), { limit, suspend: true }).entries.map(entry =>
    createElement(Row, { key: entry.id, entry })
  )
}

function Loading() {
  useLayoutEffect(() => note('loading'))
  return 'Loading'
}

function App() {
  const [limit, setLimit] = useState(Number(new URLSearchParams(location.search).get('limit')))
  return createElement(
    'main',
    null,
    createElement('button', { onClick: () => setLimit(2 * limit) }, 'More'),
    createElement(Suspense, { fallback: createElement(Loading) }, createElement(Rows, { limit }))
  )
}

const list = notes().live({ limit: 1 })
list.subscribe(() => undefined)

export const typing = { peer, log, isCurrent: () => list.snapshot().from === 'owners' }
Object.assign(globalThis, { typing })
createRoot(document.body.appendChild(document.createElement('div'))).render(createElement(App))
