import axe from 'axe-core';
import { execa } from 'execa';
import { mkdir, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import type { Browser, Page } from 'playwright-core';
import { afterAll, afterEach, beforeAll, describe, expect, inject, test, onTestFinished } from 'vitest';
import { z } from 'zod';
import { openPage, startBrowser, type OpenedPage } from '../harness/programs/browser.ts';
import { startEtcdCluster, type EtcdCluster } from '../harness/etcd/etcd-cluster.ts';
import {
  deleteReview,
  evictionReview,
  guardFile,
  guardFor,
  startGuard,
  type GuardProcess,
  type GuardProcessOptions,
} from '../harness/guard/guard-process.ts';
import { findFreePort } from '../harness/network/loopback.ts';
import { createTemporaryDirectory, type TemporaryDirectory } from '../harness/processes/reaper.ts';

const PHONE = { width: 390, height: 844 };
const DESKTOP = { width: 1280, height: 900 };

let etcd: EtcdCluster;
/** Guards `etcd`, for all tests that need nothing else of it. */
let shared: GuardProcess;

beforeAll(async () => {
  etcd = await startEtcdCluster();
  shared = await startGuard({ program: inject('program'), guards: guardFile(guardFor(etcd)) });
});
afterAll(async () => {
  await shared?.stop();
  await etcd?.stop();
});

/** A guard for one test. */
async function serve(options: Omit<GuardProcessOptions, 'program'>): Promise<GuardProcess> {
  const guard = await startGuard({ program: inject('program'), ...options });
  onTestFinished(() => guard.stop());
  return guard;
}

async function fetchJson(url: string): Promise<unknown> {
  return (await fetch(url)).json();
}

async function countLeaderChanges(): Promise<number> {
  const [count = 0] = Object.values(await shared.readSamples('etcdguard_cluster_leader_changes_total{'));
  return count;
}

const statusSchema = z.looseObject({
  matching: z.number(),
  pages: z.number(),
  items: z.array(
    z.looseObject({
      metadata: z.looseObject({ namespace: z.string(), name: z.string() }),
      spec: z.unknown(),
      status: z.looseObject({ leader: z.string().nullable() }).nullable(),
      pods: z.array(z.looseObject({ pod: z.string(), decision: z.string(), reason: z.string() })),
    }),
  ),
  decisions: z.array(z.looseObject({ pod: z.string(), decision: z.string() })),
});

async function waitUntilLive(page: Page): Promise<void> {
  await page.locator('#live[data-state=live]').waitFor();
}

const ALL_RULES = ['wcag2a', 'wcag2aa', 'wcag21a', 'wcag21aa', 'wcag22aa', 'best-practice'];
/** Nothing else differs in the dark. */
const COLOUR_RULES = ['cat.color'];

/** What axe-core, which the page has been given, finds by rules of these tags; empty: nothing. */
async function findFaults(page: Page, tags: readonly string[]): Promise<readonly string[]> {
  const enhanced = { 'color-contrast-enhanced': { enabled: false } };
  const options = JSON.stringify({ runOnly: tags, rules: enhanced });
  const found: unknown = await page.evaluate(`axe.run(document, ${options})`);
  const { violations } = z
    .object({
      violations: z.array(z.object({ id: z.string(), nodes: z.array(z.object({ target: z.array(z.unknown()) })) })),
    })
    .parse(found);
  return violations.map(({ id, nodes }) => `${id}: ${JSON.stringify(nodes.map((node) => node.target))}`);
}

describe('the status page in a browser', () => {
  let browser: Browser;
  let pictures: TemporaryDirectory;
  let opened: OpenedPage | undefined;

  beforeAll(async () => {
    [browser, pictures] = await Promise.all([startBrowser(), createTemporaryDirectory('status-page')]);
  });
  afterEach(async () => {
    await opened?.close();
    opened = undefined;
  });
  afterAll(async () => {
    await browser.close();
    await pictures.remove();
  });

  async function open(url: string, options = {}): Promise<OpenedPage> {
    opened = await openPage(browser, url, { viewport: DESKTOP, ...options });
    return opened;
  }

  /** For people: SCREENSHOTS names a folder that stays. */
  async function takeScreenshot(page: Page, name: string): Promise<Buffer> {
    const folder = process.env['SCREENSHOTS'] ?? pictures.path;
    await mkdir(folder, { recursive: true });
    return page.screenshot({ path: join(folder, `${name}.png`), fullPage: true });
  }

  test('shows a decision as soon as it is made', async () => {
    const { page } = await open(shared.url);
    await waitUntilLive(page);
    await page.getByText('None yet.').waitFor();
    const leader = await etcd.waitForLeader();
    await shared.review(deleteReview(leader.name));
    await page.locator('#decisions').getByText('LeaderProtected').waitFor();
    expect(await page.getByText('None yet.').count()).toBe(0);
  });

  test('is complete, accessible, and does not violate its content security policy', async () => {
    const leader = await etcd.waitForLeader();
    await shared.review(deleteReview(leader.name));
    await shared.review(evictionReview('etcd-0', { dryRun: true }));
    const { page, complaints } = await open(shared.url);
    await waitUntilLive(page);
    const card = page.getByRole('article', { name: 'default/etcd' });
    const headline = card.locator('.headline');
    await headline.getByText(`${leader.name} leads. 3 of 3 voters are healthy, 2 are needed.`).waitFor();
    await headline.getByText('One of these may be deleted now:').waitFor();
    await page
      .getByRole('row', { name: new RegExp(`default/${leader.name}.*LeaderProtected`) })
      .first()
      .waitFor();
    await card.getByRole('img', { name: /^Cluster default\/etcd/ }).waitFor();
    // By the protocol, past the page's own policy.
    await page.evaluate(axe.source);
    for (const [name, colorScheme, viewport, rules] of [
      ['light', 'light', DESKTOP, ALL_RULES],
      ['dark', 'dark', DESKTOP, COLOUR_RULES],
      ['phone', 'light', PHONE, ALL_RULES],
    ] as const) {
      await page.emulateMedia({ colorScheme });
      await page.setViewportSize(viewport);
      const faults = await findFaults(page, rules);
      const width: unknown = await page.evaluate('document.documentElement.scrollWidth');
      expect({ name, faults, width }).toEqual({ name, faults: [], width: viewport.width });
      expect((await takeScreenshot(page, name)).length).toBeGreaterThan(10_000);
    }
    expect(complaints).toEqual([]);
  });

  test('shows on a phone which question each Yes or No answers', async () => {
    await shared.review(evictionReview('etcd-0', { dryRun: true }));
    const { page } = await open(shared.url, { viewport: PHONE });
    for (const name of ['May it be deleted now?', 'Allowed?']) {
      const header = page.getByRole('columnheader', { name });
      await header.scrollIntoViewIfNeeded();
      // Playwright counts a clipped element as visible, so ask what the browser has drawn at that point.
      const { x = 0, y = 0, width = 0, height = 0 } = (await header.boundingBox()) ?? {};
      const point = `${x + width / 2}, ${y + height / 2}`;
      expect(await page.evaluate(`document.elementFromPoint(${point})?.textContent`)).toBe(name);
    }
  });

  test('shows, announces and counts a new leader without a reload, and keeps the focus', async () => {
    const { page, complaints } = await open(shared.url);
    await waitUntilLive(page);
    const openRows = page.locator('.pods tr', { has: page.locator('details[open]') });
    await page
      .getByRole('row', { name: /^etcd-0 / })
      .locator('summary')
      .click();
    await page.getByRole('link', { name: 'as JSON', exact: true }).focus();
    for (let round = 0; round < 2; round += 1) {
      const [next] = await etcd.listFollowers();
      if (next === undefined) throw new Error('there is a follower');
      const changes = await countLeaderChanges();
      await etcd.moveLeader(next.name);
      await page.locator('.headline', { hasText: `${next.name} leads.` }).waitFor();
      await page.locator('#announcer', { hasText: `default/etcd: ${next.name} leads.` }).waitFor({ state: 'attached' });
      const row = page.getByRole('row', { name: new RegExp(`^${next.name} Leader`) });
      await row.getByText('LeaderProtected', { exact: true }).waitFor();
      await expect.poll(countLeaderChanges, { timeout: 30_000 }).toBeGreaterThan(changes);
    }
    // What somebody has opened stays open, whatever is replaced around it.
    expect(await openRows.locator('th').allTextContents()).toEqual(['etcd-0']);
    expect(await page.evaluate(FOCUSED)).toMatchObject({ name: 'as JSON' });
    expect(complaints).toEqual([]);
  });

  test('says when it is stale, and reconnects by itself', async () => {
    const metrics = `--metrics-listen=127.0.0.1:${await findFreePort()}`;
    const guards = guardFile(guardFor(etcd));
    const first = await serve({ guards, args: [metrics] });
    const { page } = await open(first.url);
    await waitUntilLive(page);
    await first.stop();
    await page.locator('#live[data-state=stale]', { hasText: 'Not live' }).waitFor();
    expect(await page.locator('#announcer').textContent()).toMatch(/^Not live: nothing heard for \d+ s$/);
    await serve({ guards, args: [metrics] });
    await waitUntilLive(page);
    expect(await page.locator('#announcer').textContent()).not.toMatch(/^Not live/);
  });

  test('works without JavaScript, including the filters', async () => {
    const at = await serve({
      guards: guardFile(guardFor(etcd), guardFor(etcd, { name: 'other' })),
    });
    const leader = await etcd.waitForLeader();
    const [follower] = await etcd.listFollowers();
    await at.review(deleteReview(leader.name));
    await at.review(deleteReview(follower?.name ?? '', { dryRun: true }));
    const { page, complaints } = await open(at.url, { javaScriptEnabled: false });
    // A click returns when the next page begins to load, and `count` waits for nothing.
    const follow = (role: 'button' | 'link', name: string) =>
      Promise.all([page.waitForEvent('load'), page.getByRole(role, { name }).click()]);
    // By its place: playwright passes over texts in a noscript.
    await page.locator('main > noscript > p > a').waitFor();
    expect(await page.getByRole('article').count()).toBe(2);
    await page.getByLabel('Namespace or name').fill('OTHER');
    await follow('button', 'Find');
    await page.getByRole('article', { name: 'default/other' }).waitFor();
    expect(await page.getByRole('article').count()).toBe(1);
    await follow('link', 'All EtcdGuards');
    await page.getByRole('combobox', { name: 'Decision' }).selectOption('deny');
    await follow('button', 'Show');
    // Two guards of the same pods: each refuses.
    await page.locator('.decisions').getByText('AmbiguousGuard').first().waitFor();
    await page.getByRole('combobox', { name: 'Dry run' }).selectOption('yes');
    await follow('button', 'Show');
    expect(await page.locator('.decisions tbody tr').count()).toBe(1);
    await page.getByRole('combobox', { name: 'Reason' }).selectOption('Spared');
    await follow('button', 'Show');
    await page.getByText('None of the last 2 matches the filter.').waitFor();
    expect(complaints).toEqual([]);
  });

  test('can be navigated by keyboard, in reading order', async () => {
    const { page } = await open(shared.url);
    await waitUntilLive(page);
    await page.getByText('may be deleted now:').first().waitFor();
    const stops: string[] = [];
    for (let step = 0; step < 11; step += 1) {
      await page.keyboard.press('Tab');
      const stop = z.object({ name: z.string(), outlined: z.boolean() }).parse(await page.evaluate(FOCUSED));
      expect(stop.outlined, `${stop.name} shows that it has the focus`).toBe(true);
      stops.push(stop.name);
    }
    expect(stops.slice(0, 6)).toEqual([
      'To the EtcdGuards',
      'etcd-guard',
      'Namespace or name',
      'Find',
      'How to read this',
      'default/etcd',
    ]);
    expect(stops.slice(6, 9)).toEqual(Array(3).fill(expect.stringContaining('What the caller would read')));
    expect(stops.slice(9)).toEqual(['as JSON', 'metrics']);
  });

  test('shows hostile names and messages as plain text', async () => {
    const at = await serve({
      guards: guardFile(
        guardFor(etcd, { selector: { matchLabels: { app: 'etcd' } } }),
        guardFor(etcd, { name: `${'n'.repeat(240)}.${'m'.repeat(12)}`, namespace: 'o'.repeat(63) }),
      ),
    });
    const metadata = { labels: { app: 'etcd' } };
    const hostile = [
      '<img src=x onerror=alert(1)>',
      '"><script>alert(2)</script>',
      '\u202Ereversed \u05D0\u05D1\u05D2',
      'x'.repeat(5_000),
    ];
    for (const name of hostile) await at.review(deleteReview(name, { metadata }));
    for (const viewport of [DESKTOP, PHONE]) {
      const { page, complaints, close } = await openPage(browser, at.url, { viewport });
      await waitUntilLive(page);
      await page.locator('#decisions').getByText('<img src=x onerror=alert(1)>').first().waitFor();
      expect(await page.locator('img').count()).toBe(0);
      expect(await page.locator('script').count()).toBe(1);
      const width: unknown = await page.evaluate('document.documentElement.scrollWidth');
      expect(width).toBe(viewport.width);
      expect(complaints).toEqual([]);
      await takeScreenshot(page, `hostile-${viewport.width}`);
      await close();
    }
  });

  test('paginates thousands of EtcdGuards, even if their members are unreachable', async () => {
    const nobody = { 'etcd-0': '127.0.0.1:1' };
    const many = Array.from({ length: 2_999 }, (_, n) => ({
      apiVersion: 'etcd-guard.io/v1alpha1',
      kind: 'EtcdGuard',
      metadata: { name: `etcd-${n}`, namespace: `team-${n % 10}` },
      spec: { members: { addresses: nobody } },
    }));
    const at = await serve({ guards: guardFile(...many, guardFor(etcd, { namespace: 'ours' })) });
    const { page, complaints } = await open(at.url);
    await waitUntilLive(page);
    await page.getByText('Page 1 of 150').waitFor();
    expect(await page.getByRole('article').count()).toBe(20);
    await page.getByRole('link', { name: 'Next' }).click();
    await page.getByText('Page 2 of 150').waitFor();
    await page.getByLabel('Namespace or name').fill('ours/');
    await page.getByRole('button', { name: 'Find' }).click();
    await page
      .getByRole('article', { name: 'ours/etcd' })
      .locator('.headline', { hasText: '3 of 3 voters are healthy' })
      .waitFor();
    expect(await page.getByRole('article').count()).toBe(1);
    const { matching, pages } = statusSchema.parse(await fetchJson(`${at.url}/api/status?page=150`));
    expect([matching, pages]).toEqual([3_000, 150]);
    // Reviews go on beside it.
    const leader = await etcd.waitForLeader();
    const { allowed } = await at.review(deleteReview(leader.name, { namespace: 'ours' }));
    expect(allowed).toBe(false);
    expect(complaints).toEqual([]);
  }, 120_000);
});

/** The accessible text of what has the focus, and whether one can see it. */
const FOCUSED = `(() => {
  const one = document.activeElement;
  const label = one.labels?.[0]?.textContent ?? one.textContent;
  return { name: label.replaceAll(/\\s+/g, ' ').trim(), outlined: getComputedStyle(one).outlineStyle !== 'none' };
})()`;

describe('the status page as data', () => {
  test('has the items of `etcd-guard status -o json`, and the decisions', async () => {
    const leader = await etcd.waitForLeader();
    await shared.review(deleteReview(leader.name));
    const status = statusSchema.parse(await fetchJson(`${shared.url}/api/status?guard=default/etcd`));
    const { stdout } = await execa(process.execPath, [
      inject('program'),
      'status',
      `--guards=${shared.guardsFile}`,
      '-o',
      'json',
    ]);
    const { items } = statusSchema.pick({ items: true }).parse(JSON.parse(stdout));
    expect(status.items.map(({ metadata, pods }) => ({ metadata, pods }))).toEqual(
      items.map(({ metadata, pods }) => ({ metadata, pods })),
    );
    expect(status.items[0]?.status?.leader).toBe(leader.name);
    expect(status.decisions[0]).toMatchObject({ pod: leader.name, decision: 'deny' });
  });

  test('contains no secret, nor the path of one', async () => {
    const files = await createTemporaryDirectory('credentials');
    const paths = {
      usernameFile: join(files.path, 'username'),
      passwordFile: join(files.path, 'password'),
    };
    await Promise.all([writeFile(paths.usernameFile, 'root'), writeFile(paths.passwordFile, 's3cret')]);
    const at = await serve({ guards: guardFile(guardFor(etcd, { auth: paths })) });
    await at.review(deleteReview('etcd-0', { user: 'alice@example.org' }));
    for (const path of ['/', '/api/status']) {
      const text = await (await fetch(at.url + path)).text();
      expect(text).toContain('etcd-0');
      for (const hidden of ['s3cret', files.path, 'usernameFile', 'alice@example.org']) {
        expect(text).not.toContain(hidden);
      }
    }
    await files.remove();
  });

  test('can be switched off', async () => {
    const at = await serve({ guards: guardFile(guardFor(etcd)), args: ['--status-page=off'] });
    for (const path of ['/api/status', '/events', '/icon.svg']) {
      expect((await fetch(at.url + path)).status).toBe(404);
    }
    const page = await (await fetch(at.url)).text();
    expect(page).toContain('/metrics');
    expect(page).not.toContain('default/etcd');
    expect((await fetch(`${at.url}/metrics`)).status).toBe(200);
  });
});
