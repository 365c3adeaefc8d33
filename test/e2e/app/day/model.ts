/** The data of the page and of its server. */
import type { FileReference } from '../../../../src/entry/files.ts'
import { counter, record, register, text, type Peer } from '../../../../src/entry/public.ts'

export const cluster = 'day'

export interface Job {
  title: string
  hours: number
  photo: FileReference | null
}

const job = record({ title: text(), hours: counter(), photo: register<FileReference | null>(null) })

export const jobsOf = (peer: Peer) => peer.collection('jobs', { of: job })
