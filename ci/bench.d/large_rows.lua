-- A sysbench script. Each transaction replaces a value of 32 KB.
sysbench.cmdline.options = { table_size = { "unused", 0 } }

function thread_init() connection = sysbench.sql.driver():connect() end

function event()
  connection:query("UPDATE large SET content = REPEAT(UUID(), 890) WHERE id = " .. sysbench.rand.uniform(1, 1000))
end
