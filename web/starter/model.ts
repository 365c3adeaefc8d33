/** The app's data, for both the page and the server. */
import { flag, record, register, text, type Peer } from 'dynamesh'
import type { FileReference } from 'dynamesh/files'
import type { RenderedEntries } from 'dynamesh/rendered'

export interface Task {
  title: string
  done: boolean
  photo: FileReference | null
}

/** Each field merges by itself, so one user can rename a task while another ticks it off. */
const task = record({
  title: text(),
  done: flag(),
  photo: register<FileReference | null>(null)
})

export const tasksOf = (peer: Peer) => peer.collection('tasks', { of: task })

/** Who has taken each task, by the task's id. Only the action `take` writes it. */
export const takersOf = (peer: Peer) => peer.collection('takers', { of: text() })

/** The name of each user, by the user's id. Only the login writes it. */
export const namesOf = (peer: Peer) => peer.collection('names', { of: text() })

/** What the app server puts into the HTML of a first visit. */
export interface FirstRows {
  user: string
  tasks: RenderedEntries<Task>
  takers: RenderedEntries<string>
  names: RenderedEntries<string>
}
