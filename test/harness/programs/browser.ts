import { chromium, type Browser, type BrowserContextOptions, type Page } from 'playwright-core';
import { requireBinary } from './require-binary.ts';

/** Starts this machine's Chromium in headless mode. The caller must close it. */
export function startBrowser(): Promise<Browser> {
  return chromium.launch({
    executablePath: requireBinary('chromium'),
    // Its own sandbox does not start for root, nor where user namespaces are forbidden.
    chromiumSandbox: false,
    args: ['--disable-dev-shm-usage'],
  });
}

/** A page, and the problems that it has reported. */
export interface OpenedPage {
  readonly page: Page;
  /** Console errors and warnings, script failures, Content Security Policy violations, and dialogs. */
  readonly complaints: readonly string[];
  readonly close: () => Promise<void>;
}

/** Opens a page in a new browser context. */
export async function openPage(
  browser: Browser,
  url: string,
  options: BrowserContextOptions = {},
): Promise<OpenedPage> {
  const context = await browser.newContext(options);
  const page = await context.newPage();
  const complaints: string[] = [];
  page.on('console', (message) => {
    // Content Security Policy violations appear as console errors.
    if (['error', 'warning'].includes(message.type())) complaints.push(message.text());
  });
  page.on('pageerror', (error) => complaints.push(error.message));
  page.on('dialog', (dialog) => {
    complaints.push(`dialog: ${dialog.message()}`);
    void dialog.dismiss();
  });
  page.on('requestfailed', (request) => {
    // The event stream always fails when its page closes.
    if (!request.url().includes('/events')) complaints.push(`failed: ${request.url()}`);
  });
  await page.goto(url);
  return { page, complaints, close: () => context.close() };
}
