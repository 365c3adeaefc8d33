/** The running peer and its user, for all components below `App`. */
import type { Peer } from 'dynamesh'
import type { Actions } from 'dynamesh/actions'
import { createContext, use } from 'react'
import type { BoardActions } from '../../server/rules.ts'

export interface Device {
  readonly peer: Peer
  readonly user: string
  readonly actions: Actions<BoardActions>
}

export const DeviceContext = createContext<Device | undefined>(undefined)

export const useDevice = (): Device => use(DeviceContext) as Device
