CREATE TABLE public.durable_grains (
    grain text NOT NULL COLLATE pg_catalog."C",
    created bigint NOT NULL,
    version bigint NOT NULL,
    newest bigint NOT NULL,
    expires bigint NOT NULL,
    data text NOT NULL
);
CREATE TABLE public.durable_meta (
    id integer NOT NULL,
    format integer NOT NULL,
    purged bigint NOT NULL,
    floor bigint NOT NULL
);
CREATE TABLE public.durable_receipts (
    grain text NOT NULL COLLATE pg_catalog."C",
    id text NOT NULL COLLATE pg_catalog."C",
    born bigint NOT NULL,
    expires bigint NOT NULL,
    data text NOT NULL
);
CREATE TABLE public.durable_work (
    grain text NOT NULL COLLATE pg_catalog."C",
    sender text NOT NULL COLLATE pg_catalog."C",
    name text NOT NULL COLLATE pg_catalog."C",
    kind text NOT NULL COLLATE pg_catalog."C",
    shard integer NOT NULL,
    due bigint NOT NULL,
    failing integer NOT NULL,
    since bigint NOT NULL,
    failure text NOT NULL,
    data text NOT NULL
);
INSERT INTO public.durable_grains VALUES ('counter/deleted', 1, 2, 946684802030000, 946771202030, '{"Keys":true}');
INSERT INTO public.durable_grains VALUES ('counter/b', 1, 1, 0, 0, '{"State":{"Log":[1]}}');
INSERT INTO public.durable_grains VALUES ('counter/a', 1, 4, 946684803030000, 0, '{"State":{"Sum":5},"Keys":true,"Pinned":true,"Sent":946684803030000,"Undelivered":4}');
INSERT INTO public.durable_meta VALUES (1, 1, 0, 0);
INSERT INTO public.durable_receipts VALUES ('/members', 'AONW2PMVKHK7PTHE', 0, 946771201010, '');
INSERT INTO public.durable_receipts VALUES ('/members', 'P52DMHATD7HXPQVR', 0, 946771202020, '');
INSERT INTO public.durable_receipts VALUES ('counter/a', 'key:g8h00z6L_3PKqnYsec0e0QHX', 946684802030000, 0, '{"Outcome":{"Errors":["adding -1: the sum would be negative","the sum would be negative"]},"Digest":"iy-VWQxPkerkEi5PxzkseM62"}');
INSERT INTO public.durable_receipts VALUES ('counter/a', 'key:LHDhK3oGRvkiefQnx7OOczTY', 946684802030000, 0, '{"Outcome":{"Reply":5},"Digest":"jy-zBZTPbRwp9lGfTvW4qhXZ"}');
INSERT INTO public.durable_receipts VALUES ('counter/deleted', 'key:LHDhK3oGRvkiefQnx7OOczTY', 946684802030000, 946771202030, '{"Outcome":{"Reply":5},"Digest":"jy-zBZTPbRwp9lGfTvW4qhXZ"}');
INSERT INTO public.durable_receipts VALUES ('counter/deleted', '35d013b56d9b02494097ff86e6aa4', 946684802030000, 946771202030, '{"Outcome":{"Reply":{}}}');
INSERT INTO public.durable_receipts VALUES ('counter/a', '35d013b56d9b0ca80767f4308b0b5', 946684802030000, 946771202030, '{"Outcome":{"Reply":{}}}');
INSERT INTO public.durable_receipts VALUES ('counter/a', '35d013b661bf01859ac994e8c61de', 946684803030000, 946771203030, '{"Outcome":{"Reply":{}}}');
INSERT INTO public.durable_work VALUES ('counter/b', 'counter/a', '00035d013b56d9b1', 'counter', 7, 946684807030, 1, 946684802030, 'this note is broken', '{"Type":"Note","Body":{"N":2}}');
INSERT INTO public.durable_work VALUES ('counter/b', 'counter/a', '00035d013b56d9b2', 'counter', 7, 946684807030, 1, 946684802030, '', '{"Type":"Note","Body":{"N":3}}');
INSERT INTO public.durable_work VALUES ('topic:changes/:k', 'counter/a', '00035d013b661bf0', 'topic:changes', 13, 946684803030, 0, 0, '', '{"Type":"event","Body":{"Sum":5}}');
INSERT INTO public.durable_work VALUES ('counter/a', '', 'later', 'counter', 13, 946684823030, 0, 0, '', '{"Type":"Note","Body":{"N":7}}');
ALTER TABLE ONLY public.durable_grains
    ADD CONSTRAINT durable_grains_pkey PRIMARY KEY (grain);
ALTER TABLE ONLY public.durable_meta
    ADD CONSTRAINT durable_meta_pkey PRIMARY KEY (id);
ALTER TABLE ONLY public.durable_receipts
    ADD CONSTRAINT durable_receipts_pkey PRIMARY KEY (grain, id);
ALTER TABLE ONLY public.durable_work
    ADD CONSTRAINT durable_work_pkey PRIMARY KEY (grain, sender, name);
CREATE INDEX durable_grains_expiry ON public.durable_grains USING btree (expires) WHERE (expires > 0);
CREATE INDEX durable_receipts_expiry ON public.durable_receipts USING btree (expires) WHERE (expires > 0);
CREATE INDEX durable_work_of_grain ON public.durable_work USING btree (grain, due, name);
CREATE INDEX durable_work_of_sender ON public.durable_work USING btree (sender) WHERE (sender <> ''::text);
CREATE INDEX durable_work_of_shard ON public.durable_work USING btree (kind, failing, shard, due);
