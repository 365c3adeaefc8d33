/** The running peer and its user, for all components below `App`. */
import type { Peer } from 'dynamesh'
import { createContext, use } from 'react'

export interface Device {
  readonly peer: Peer
  readonly user: string
}

export const DeviceContext = createContext<Device | undefined>(undefined)

export const useDevice = (): Device => use(DeviceContext) as Device
