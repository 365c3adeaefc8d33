/** The files of the user on this device. They are open for as long as the peer runs. */
import type { Peer } from 'dynamesh'
import { openFiles, type Files } from 'dynamesh/files'
import { useEffect, useState } from 'react'
import { fileBytesMax } from '../../attachments.ts'
import { useDevice, type Device } from './device.ts'
import { attempt } from './problem.ts'

type Owner = Pick<Device, 'peer' | 'user'>

const opened = new WeakMap<Peer, Promise<Files>>()

export function filesOf({ peer, user }: Owner): Promise<Files> {
  const files = opened.get(peer) ?? open({ peer, user })
  opened.set(peer, files)
  return files
}

export function useFiles(): Files | undefined {
  const device = useDevice()
  const [files, setFiles] = useState<Files>()
  useEffect(() => attempt(filesOf(device).then(setFiles)), [device])
  return files
}

async function open({ peer, user }: Owner): Promise<Files> {
  const headers = () => ({ 'x-user': user })
  const files = await openFiles({
    storage: `team-board-${user}`,
    url: '/files',
    user,
    peer,
    headers,
    fileBytesMax
  })
  peer.stopped().subscribe(reason => reason && attempt(files.close()))
  return files
}
