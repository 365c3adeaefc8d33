/** One team's tasks. An edit is on the screen at once, so the page keeps no copy of the data. */
import { useEdits, useEntries } from 'dynamesh/react'
import { commentsOf, takersOf, tasksOf, type AppTeam, type FirstRows } from '../model.ts'
import type { AppSession } from '../server/rules.ts'
import { Comments } from './comments.tsx'
import { Members } from './members.tsx'
import { useNames } from './names.ts'
import { TaskRow } from './task-row.tsx'
import { TextForm } from './text-form.tsx'

interface Props {
  session: AppSession | undefined
  team: AppTeam
  ownName: string | undefined
  rows: FirstRows | undefined
}

export function TaskList({ session, team, ownName, rows }: Props) {
  const peer = session?.peer
  const tasks = useEdits(peer, opened => tasksOf(opened, team.id), rows?.tasks)
  const list = useEntries(peer && tasksOf(peer, team.id), { initial: rows?.tasks })
  // One watch of a whole list is far cheaper than a watch in each row.
  const taken = useEntries(peer && takersOf(peer, team.id), { initial: rows?.takers }).entries
  const comments = useEntries(peer && commentsOf(peer, team.id)).entries
  const nameOf = useNames(session, team, ownName, rows)
  const takers = new Map(taken.map(({ id, value }) => [id, nameOf(value)]))
  const isKnown = list.isKnown || team.isNew

  function add(title: string) {
    // Entries are listed in the order of their ids, so an id begins with the time.
    const id = `${Date.now()}-${crypto.randomUUID()}`
    void tasks.put(id, { title, done: false, photo: null })
  }

  return (
    <>
      <Members user={session?.user} team={team} nameOf={nameOf} />
      {team.can('add', 'tasks') && <TextForm label='New task' button='Add' onText={add} />}
      {!isKnown && <p className='card empty'>{list.error?.message ?? 'Loading'}</p>}
      {isKnown && list.entries.length === 0 && <p className='card empty'>No tasks yet.</p>}
      <ul className='card'>
        {list.entries.map(({ id, value }) => (
          <TaskRow key={id} {...{ session, team, tasks, id }} task={value} taker={takers.get(id)}>
            <Comments
              {...{ session, team, nameOf }}
              task={id}
              comments={comments.filter(comment => comment.value.task === id)}
            />
          </TaskRow>
        ))}
      </ul>
    </>
  )
}
