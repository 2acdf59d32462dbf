export const MODES = ['enforce', 'audit'] as const;

/** Whether an installation denies requests (`enforce`), or allows them and reports what it would deny (`audit`). */
export type Mode = (typeof MODES)[number];
