CREATE TABLE public.accounts (
    id text NOT NULL,
    cents bigint NOT NULL,
    version bigint NOT NULL
);
CREATE TABLE public.transfers (
    id text NOT NULL,
    payer text NOT NULL,
    payee text NOT NULL,
    cents bigint NOT NULL,
    status text NOT NULL
);
INSERT INTO public.accounts VALUES ('bank', -1507, 3);
INSERT INTO public.accounts VALUES ('erin', 7, 1);
INSERT INTO public.accounts VALUES ('alice', 650, 5);
INSERT INTO public.accounts VALUES ('bob', 780, 4);
INSERT INTO public.transfers VALUES ('funded', 'bank', 'alice', 1000, 'credited');
INSERT INTO public.transfers VALUES ('paid', 'alice', 'bob', 300, 'credited');
INSERT INTO public.transfers VALUES ('refused', 'bob', 'carol', 400, 'refused');
INSERT INTO public.transfers VALUES ('later', 'bank', 'bob', 500, 'credited');
INSERT INTO public.transfers VALUES ('own', 'alice', 'alice', 100, 'credited');
INSERT INTO public.transfers VALUES ('untouched', 'bank', 'erin', 7, 'credited');
INSERT INTO public.transfers VALUES ('open-1', 'alice', 'carol', 50, 'debited');
INSERT INTO public.transfers VALUES ('open-2', 'bob', 'dave', 20, 'debited');
ALTER TABLE ONLY public.accounts
    ADD CONSTRAINT accounts_pkey PRIMARY KEY (id);
ALTER TABLE ONLY public.transfers
    ADD CONSTRAINT transfers_pkey PRIMARY KEY (id);
CREATE INDEX uncredited ON public.transfers USING btree (id) WHERE (status = 'debited'::text);
