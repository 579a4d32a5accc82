# Draws throughput-latency.csv of the current directory as throughput-latency.svg.
data = "throughput-latency.csv"
series(n) = system(sprintf("tail -n +2 %s | cut -d , -f 1 | uniq | sed -n %dp", data, n))
count = system(sprintf("tail -n +2 %s | cut -d , -f 1 | uniq | wc -l", data)) + 0
throughput(name) = strcol("series") eq name ? column("per_second") : NaN

# The background is transparent, and each color has a contrast of at least 4:1 on both white and near-black.
gray = "#767c85"
colors = "#a358c9 #c45f00 #12897b #3b78dd"

set terminal svg size 860,520 font "sans-serif,14" noenhanced
set output "throughput-latency.svg"
set datafile separator comma
set datafile missing NaN
set title "Two empty TCC branches, one durable node; the numbers are client threads" textcolor rgb gray
set xlabel "Transactions per second" textcolor rgb gray
set ylabel "p99 latency in ms" textcolor rgb gray
set logscale xy
set border 3 linecolor rgb gray
set tics nomirror out textcolor rgb gray
set grid linetype 1 linewidth 0.3 linecolor rgb gray
set key above maxrows 2 Left reverse samplen 1.5 textcolor variable

plot for [n = 1:count] data using (throughput(series(n))):"p99_ms" with linespoints \
       linewidth 2 pointtype 3 + 2 * n linecolor rgb word(colors, n) title series(n), \
     for [n = 1:count] data using (throughput(series(n))):"p99_ms":"threads" with labels \
       left offset 0.9,-0.2 font ",12" textcolor rgb word(colors, n) notitle
