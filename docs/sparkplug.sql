-- The table for the Sparkplug B connector of payload-formats.md, and a view that corrects its rows from the newest birth.

CREATE TABLE sparkplug (id uuid, position int, source text, birth boolean, time timestamptz, name text, alias numeric, type text,
  value jsonb, number numeric, historical boolean, PRIMARY KEY (id, position));
CREATE INDEX ON sparkplug (source, id) WHERE birth;

CREATE FUNCTION sparkplug_integer(bits numeric, type text) RETURNS numeric LANGUAGE sql IMMUTABLE AS $$
  SELECT mod(bits + span - lowest, span) + lowest
  FROM trunc(2.0 ^ substring(type, '^U?Int(\d+)')::int) AS span, div(span * (type LIKE 'Int%')::int, -2) AS lowest $$;

CREATE FUNCTION sparkplug_float(bits bigint, e int, m int) RETURNS float8 LANGUAGE sql IMMUTABLE AS $$
  SELECT (1 - 2 * (bits >> (e + m) & 1)) * (fraction + sign(exponent) * 2 ^ m) * 2 ^ (greatest(exponent, 1) - 2 ^ (e - 1) + 1 - m)
  FROM (SELECT bits >> m & ((1 << e) - 1), bits & ((1::bigint << m) - 1)) AS parts (exponent, fraction) WHERE exponent < 2 ^ e - 1 $$;

CREATE FUNCTION sparkplug_array(base64 text, type text) RETURNS jsonb LANGUAGE plpgsql IMMUTABLE STRICT AS $$
DECLARE
  bytes bytea;
  size int := coalesce(substring(type, '\d+')::int / 8, CASE type WHEN 'FloatArray' THEN 4 ELSE 8 END);
  utf8 text := '[0-7].|(?:c[2-9a-f]|d.|e0[ab].|ed[89].|(?:e[1-9a-cef]|f0[9ab].|f[1-3][89ab].|f48.)[89ab].)[89ab].';
BEGIN
  bytes := decode(base64, 'base64');
  IF type = 'BooleanArray' THEN
    RETURN to_jsonb(ARRAY(SELECT get_bit(bytes, 32 + (i # 7)) = 1 FROM generate_series(0,
      least(get_byte(bytes, 0) + 256 * get_byte(bytes, 1) + 65536 * get_byte(bytes, 2), 8 * length(bytes)) - 1) AS i));
  ELSIF type = 'StringArray' THEN
    RETURN to_jsonb(ARRAY(SELECT convert_from(decode(rtrim(hex[1], ','), 'hex'), 'UTF8')
      FROM regexp_matches((SELECT string_agg(CASE c[1] WHEN '00' THEN ',' ELSE coalesce(c[1], 'efbfbd') END, '')
        FROM regexp_matches(encode(bytes, 'hex'), '(' || utf8 || ')|..', 'g') AS c), '\w*,|\w+', 'g') AS hex));
  END IF;
  RETURN to_jsonb(ARRAY(
    SELECT CASE type WHEN 'FloatArray' THEN to_jsonb(sparkplug_float(bits, 8, 23)::real)
      WHEN 'DoubleArray' THEN to_jsonb(sparkplug_float(bits, 11, 52)) ELSE to_jsonb(coalesce(sparkplug_integer(bits, type), bits)) END
    FROM generate_series(0, length(bytes) - 1, size) AS start,
      LATERAL (SELECT bit_or(get_byte(bytes, start + i)::bigint << 8 * i) FROM generate_series(0, size - 1) AS i) AS element (bits)
    ORDER BY start));
EXCEPTION WHEN data_exception THEN RETURN NULL;  -- a malformed array stays base64
END $$;

CREATE VIEW metrics AS
  SELECT v.id, v.position, v.source, v.time, coalesce(v.name, b.name) AS name, coalesce(v.type, b.type) AS type, v.historical,
    coalesce(to_jsonb(whole), list, v.value) AS value, coalesce(whole, v.number) AS number
  FROM sparkplug v
  LEFT JOIN sparkplug b ON (b.alias = v.alias OR v.alias IS NULL AND b.name = v.name)
    AND b.id = (SELECT id FROM sparkplug WHERE birth AND source = v.source AND id <= v.id ORDER BY id DESC LIMIT 1),
  LATERAL (SELECT CASE WHEN v.type IS NULL AND b.type LIKE '%Int%' THEN sparkplug_integer(v.number, b.type) END,
    CASE WHEN v.type IS NULL AND b.type LIKE '%Array' THEN sparkplug_array(v.value #>> '{}', b.type) END) AS corrected (whole, list);
GRANT INSERT ON sparkplug TO skeinmq;
