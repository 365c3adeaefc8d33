/** One list, or the plain keys, a page at a time. */
import { useState } from 'preact/hooks'
import { PageButtons, usePaging, type Paging } from '../view/pages.tsx'
import { PlainText } from '../view/plain-text.tsx'
import { useReading, type Table } from './command.ts'
import { followEveryMs, useDesk } from './desk.ts'
import { teamOf, titleOf } from './list-names.ts'
import { Problem, Remark } from './parts.tsx'
import { Rows } from './rows.tsx'

export function ListView({ list }: { readonly list: string | undefined }) {
  const { overview, revision, showsInternal, open } = useDesk()
  const paging = usePaging<string>()
  const [prefix, setPrefix] = useState('')
  const [isReversed, setReversed] = useState(false)
  const question = { list, prefix, isReversed, cursor: paging.cursor, showsInternal }
  const everyMs = list === undefined ? undefined : followEveryMs
  const { answer: table, refused } = useReading('table', question, revision, everyMs)
  const shape = table?.shape
  const order = (
    <button
      type='button'
      class='cell-id'
      title='Reverse the order'
      onClick={() => (setReversed(!isReversed), paging.setTrail([]))}
    >
      id {isReversed ? '↓' : '↑'}
    </button>
  )
  return (
    <>
      <div class='view-head'>
        <Title list={list} />
        {list !== undefined && (
          <input
            class='input'
            type='search'
            aria-label='Ids that begin with'
            placeholder='Ids that begin with…'
            autocomplete='off'
            value={prefix}
            onInput={({ currentTarget }) => (setPrefix(currentTarget.value), paging.setTrail([]))}
          />
        )}
        {overview.mayEdit && list !== undefined && shape !== undefined && (
          <button type='button' class='button button-main' onClick={() => open({ list, shape })}>
            New entry
          </button>
        )}
      </div>
      <Problem refused={refused} />
      <Remark
        text={table?.isCurrent === false && 'Some servers do not answer, so this may be old.'}
      />
      {table === undefined ? (
        refused === undefined && <p class='view-empty'>Reading…</p>
      ) : table.rows.length === 0 ? (
        <p class='view-empty'>{prefix === '' ? 'Nothing here.' : 'No id begins with that.'}</p>
      ) : (
        <Rows head={list === undefined ? 'key' : order} columns={table.columns} rows={table.rows} />
      )}
      {table !== undefined && <Foot table={table} paging={paging} isList={list !== undefined} />}
    </>
  )
}

/** A team may have any name, also that of another, so the list's true name is shown too. */
function Title({ list }: { readonly list: string | undefined }) {
  const { teamNames, go } = useDesk()
  if (list === undefined) return <h2>Plain keys</h2>
  const team = teamOf(list) ?? ''
  return (
    <h2>
      <PlainText text={titleOf(list, teamNames)} lengthMax={120} />
      {teamNames.has(team) && (
        <span class='fine subtitle'>
          <code>
            <PlainText text={list} lengthMax={200} />
          </code>{' '}
          <button type='button' class='link-button' onClick={() => go({ view: 'team', team })}>
            Members
          </button>
        </span>
      )}
    </h2>
  )
}

interface FootProps {
  readonly table: Table
  readonly paging: Paging<string>
  readonly isList: boolean
}

function Foot({ table: { rows, next, shape }, paging, isList }: FootProps) {
  const untyped = useDesk().overview.hasModel
    ? 'not in the model, so it is only shown'
    : 'read without types: add --model FILE'
  return (
    <div class='view-foot'>
      <p class='fine'>
        {rows.length === 1 ? '1 row' : `${rows.length} rows`}
        {(next ?? paging.cursor) !== undefined && ` on page ${paging.trail.length + 1}`}
        {isList && shape === undefined && ` · ${untyped}`}
      </p>
      <PageButtons paging={paging} next={next} />
    </div>
  )
}
