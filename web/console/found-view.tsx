/** The entries of all lists that have one id, and the user who has it as her name or address. */
import { PlainText } from '../view/plain-text.tsx'
import { useReading } from './command.ts'
import { useDesk } from './desk.ts'
import { titleOf } from './list-names.ts'
import { Problem, Remark } from './parts.tsx'
import { Rows } from './rows.tsx'
import { TeamLinks } from './teams-view.tsx'

export function FoundView({ id }: { readonly id: string }) {
  const { revision, showsInternal, teamNames, go } = useDesk()
  const { answer, refused } = useReading('find', { id, showsInternal }, revision)
  return (
    <>
      <div class='view-head'>
        <h2>
          “<PlainText text={id} />”
        </h2>
        <button type='button' class='button' onClick={() => go({ view: 'list', list: id })}>
          Open a list of this name
        </button>
      </div>
      <Problem refused={refused} />
      <Remark text={answer?.gap} />
      {answer?.account !== undefined && (
        <section class='panel links' aria-label='Account'>
          <div class='side-head'>
            <h2>
              <PlainText text={answer.account.name} />
            </h2>
          </div>
          <p class='side-link'>
            <PlainText text={answer.account.email} />
            <code class='fine'>{answer.account.id}</code>
          </p>
        </section>
      )}
      {answer !== undefined && answer.teams.length > 0 && (
        <TeamLinks title='Teams of this user' teams={answer.teams} />
      )}
      {answer === undefined ? (
        refused === undefined && <p class='view-empty'>Looking in all lists…</p>
      ) : answer.rows.length === 0 ? (
        answer.account === undefined && (
          <p class='view-empty'>No entry has this id. It must match in whole.</p>
        )
      ) : (
        <Rows
          head='list'
          columns={['value']}
          rows={answer.rows}
          nameOf={({ list }) => (list === undefined ? '(a plain key)' : titleOf(list, teamNames))}
        />
      )}
    </>
  )
}
