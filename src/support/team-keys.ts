/** How the keys and lists begin that say who is in a team (`bindings/teams/stored.ts`). */
export const teamPrefixes: readonly string[] = ['@team:', '@teams:', '@teams-']
